/* attempt.h - makes one attempt to free the disk of a mount: it signals the disk's users, and asks for the unmount. */
#pragma once

#include "obstacle.h"
#include "service_stop.h"
#include "users.h"

struct attempt {
        struct systemd *systemd;
        const char *service;             /* its name, for messages */
        const struct service_stop *stop; /* its stage must not be STAGE_WAIT */
        enum urgency urgency;
        struct users *known; /* the users that have been found so far; the attempt adds to them */
};

/* Does not wait. In the result, probe_error is from before the attempt. It is 0 if the disk was free, or if the mount
 * has no disk to free. */
struct obstacle attempt_free_disk(const struct attempt *attempt, const char *mount);

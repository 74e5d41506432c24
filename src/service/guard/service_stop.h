/* service_stop.h - tells how far the stop of a service has come, and so what dlock-disk may do (ADD-ONS.md V19). */
#pragma once

#include "service/group.h"

enum stop_stage {
        /* Nothing may be done. A program is still stopping, or the service is not being stopped at all. */
        STAGE_WAIT,
        /* A program still runs, but the lease ends soon. The disks' users are killed, but nothing is unmounted. */
        STAGE_END_USERS,
        /* All programs have stopped. The users are ended, and the disks are unmounted. */
        STAGE_UNMOUNT,
};

struct service_stop {
        enum stop_stage stage;
        bool must_hurry;    /* the lease ends soon */
        struct group group; /* the units of the service, without the guard; the names are phrases (base/phrase.h) */
};

/* Begins to listen for the signal by which the hold unit says that the lease ends soon. */
void service_stop_catch_hurry(void);
bool service_stop_must_hurry(void);
/* "service" is a name without ".service", and "guard" is the unit that runs dlock-disk. The result is valid only if
 * systemd->error is 0. */
struct service_stop service_stop_read(struct systemd *systemd, const char *service, const char *guard);

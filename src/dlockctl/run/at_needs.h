/* at_needs.h - keeps the start of a job from running it on a host that lacks one of its variables (ADD-ONS.md J3).
 *
 * Such a start does not skip its due time, but keeps trying until another host has begun the run. So the run still
 * takes place if somebody repairs this host, or overrides the list. */
#pragma once

#include "format/needs.h"
#include "start.h"

struct at_needs {
        bool applies;            /* systemd has started an installed job. A crontab has no file of variables */
        struct needs_record own; /* what this start has got. Later changes of the files do not reach it */
};

struct at_needs at_needs_read(const struct run_plan *plan);
/* Returns STEP_GO if the start has all that the cluster lists. After a grant, the node's list is no older than that. */
struct step at_needs_check(const struct at_needs *needs, const struct start *start);

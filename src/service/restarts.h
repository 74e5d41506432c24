/* restarts.h - tells which of the restarts by systemd are failures (V5).
 *
 * A crash is one. A clean exit is none, because a deployment ends workers that way, unless the unit keeps exiting. */
#pragma once

#include "systemd.h"

/* The facts about one unit. They begin zeroed. */
struct restarts {
        char unit[UNIT_NAME_BYTES];
        uint64_t count;      /* NRestarts= */
        uint64_t started_ms; /* when that last changed */
        uint64_t ended_ms;   /* when the unit had ended before that */
        unsigned short_runs; /* in a row */
        bool is_clean;       /* its last exit was clean, and it does not loop */
};

/* Returns the number of failures since the last call for this unit. */
unsigned restarts_count_failures(struct restarts *restarts, struct systemd *systemd, const char *unit, uint64_t now_ms);

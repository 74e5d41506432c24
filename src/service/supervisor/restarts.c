#include "restarts.h"

#include <string.h>

/* A unit is in a restart loop after so many short runs in a row. */
#define LOOP_RUNS 5
/* A run is short if it ends at once. A run of less than this time is also short if the pause after it is longer. */
#define SHORT_RUN_MS UINT64_C(10000)

unsigned restarts_count_failures(struct restarts *restarts, struct systemd *systemd, const char *unit,
                                 bool awaits_check, uint64_t now_ms)
{
        uint64_t count = unit_is_kind(unit, ".service") ? unit_get_number(systemd, unit, "Service.NRestarts") : 0;
        struct unit_end end = systemd_follow(systemd, unit);
        uint64_t pause_ms = now_ms - MIN(end.ended_ms, now_ms);
        bool is_short = awaits_check || end.run_ms < RESTARTS_AT_ONCE_MS || end.run_ms < MIN(pause_ms, SHORT_RUN_MS);
        unsigned failures = 0;

        if (systemd->error)
                return 0;
        if (strcmp(restarts->unit, unit) != 0) {
                *restarts = (struct restarts){ .count = count };
                (void)snprintf(restarts->unit, sizeof(restarts->unit), "%s", unit);
        }
        /* systemd may have restarted the unit several times since the last call, but only the last end is known. The
         * earlier ones are assumed to have been the same. */
        for (; restarts->count < count; restarts->count++) {
                restarts->short_runs = is_short ? restarts->short_runs + 1 : 0;
                failures += !end.is_expected || restarts->short_runs >= LOOP_RUNS;
        }
        /* The count can also fall, because systemd resets it when somebody starts the unit by hand. */
        restarts->count = count;
        restarts->end = end;
        restarts->is_clean = end.is_expected && (restarts->short_runs < LOOP_RUNS || !is_short);
        return failures;
}

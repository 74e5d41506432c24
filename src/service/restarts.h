/* restarts.h - decides which of systemd's automatic restarts of a unit count as failures of the service (V5).
 *
 * A restart after a crash is a failure. A restart after a clean exit is not, because deployments often restart workers
 * that way. But if the unit keeps exiting soon after its start, the fifth such exit in a row is a failure, and so is
 * each later one. */
#pragma once

#include "bus/systemd.h"

/* What is known about the restarts of one unit. Zero it before the first call. */
struct restarts {
        char unit[UNIT_NAME_BYTES];
        uint64_t count;      /* the unit's NRestarts= at the last call */
        uint64_t started_ms; /* when that count last rose, or the time of the first call */
        uint64_t ended_ms;   /* when the unit last exited, estimated as started_ms minus RestartSec= */
        unsigned short_runs; /* how many times in a row the unit has exited soon after its start */
        bool is_clean;       /* its last exit was clean, and it is not in a restart loop */
};

/* Returns the number of failures since the last call for this unit. If the struct was used for another unit before, or
 * for none, counting begins anew, and the result is 0. */
unsigned restarts_count_failures(struct restarts *restarts, struct systemd *systemd, const char *unit, uint64_t now_ms);

/* restarts.h - decides which of systemd's automatic restarts of a unit count as failures of the service
 * (ADD-ONS.md V32).
 *
 * A restart after a crash is a failure. One after an expected end is not, because many workers end after each batch or
 * deployment. But if the unit keeps ending soon after its start, or before the service's check has passed, the fifth
 * such end in a row is a failure, and so is each later one (ADD-ONS.md V27). */
#pragma once

#include "bus/systemd.h"

/* A unit that ends within this time has ended at once, without doing its work. */
#define RESTARTS_AT_ONCE_MS 1500

/* What is known about the restarts of one unit. Zero it before the first call. */
struct restarts {
        char unit[UNIT_NAME_BYTES];
        uint64_t count;      /* the unit's NRestarts= at the last call */
        struct unit_end end; /* its last end */
        unsigned short_runs; /* how many times in a row the unit has exited too soon */
        bool is_clean;       /* its last end was expected, and it is not in a restart loop */
};

/* Returns the number of failures since the last call for this unit. If the struct was used for another unit before, or
 * for none, counting begins anew, and the result is 0. awaits_check says that the service has a check, which has not
 * passed in its last run. */
unsigned restarts_count_failures(struct restarts *restarts, struct systemd *systemd, const char *unit,
                                 bool awaits_check, uint64_t now_ms);

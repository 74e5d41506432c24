/* respite.h - decides when dlock-disk may kill a dlockctl whose command it has killed (ADD-ONS.md V23).
 *
 * dlockctl holds a lock for its command. So it must outlive the command, and should get time to release that lock. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* After the end of its command, dlockctl gets this time to release its lock. */
#define RESPITE_RELEASE_MS 1000
/* If the lease of the service is about to end, dlockctl gets only this time. It is enough for one more search, which
 * confirms that no process of the command was overlooked. */
#define RESPITE_CONFIRM_MS 50

/* What is left of the command of a dlockctl. */
enum command_state {
        COMMAND_GONE,
        COMMAND_MAY_RUN,  /* it has a process that has only now got SIGKILL, or the search may have missed one */
        COMMAND_SURVIVES, /* it has a process that still exists after an earlier SIGKILL */
};

/* The time between the end of a command and the SIGKILL for its dlockctl. */
struct respite {
        bool has_begun;
        uint64_t begun_at_ms;
        unsigned extensions; /* how often it has begun anew because the command may have had new processes */
};

/* Call this after each search for the command. Returns how long ago the last sign of it was. */
uint64_t respite_update(struct respite *respite, enum command_state command, uint64_t now_ms);

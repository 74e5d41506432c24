/* obstacle.h - decides whether this host may reboot now. An "obstacle" is a reason why it may not, such as a running
 * installer, a failed unit, or a cluster that would lose its majority.
 *
 * Hosts take turns at rebooting, and a host's "turn" is its hold of the reboot lock. A host checks for obstacles before
 * it asks for its turn, and again when it has got it.
 *
 * An obstacle that stays would keep the host from its reboot for ever. So the stall_ functions report it to people,
 * usually once the reboot is "overdue": it has been needed for a day. There is one report, which each new one replaces.
 *
 * Two settings matter here. The "window" is the time in which a reboot may begin. The "patience" is how long a
 * host waits for something that should end by itself. */
#pragma once

#include "job_wait.h"
#include "stall.h"
#include "this_host.h"

/* What one check remembers for the next. It begins as all zero, and only obstacle.c uses its fields. */
struct obstacle_memory {
        bool had_unfinished_package;
        struct job_wait job_wait;
};

/* Returns why this host must not reboot now, or NULL if it may, and updates the report. That can take minutes. "token"
 * is that of this host's turn, or 0 if it has none. The text is valid until the caller's PHRASE_SCOPE ends. */
const char *obstacle_check_and_report(const struct this_host *self, uint64_t token, struct obstacle_memory *memory,
                                      struct stall *stall);

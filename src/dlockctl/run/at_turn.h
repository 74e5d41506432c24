/* at_turn.h - decides whether a host lets the others go first when a job of "dlockctl run --at" is due.
 *
 * Some hosts should run the job only if no other host does: a host with --standby, a host that is drained for
 * maintenance, and a host on which the job keeps failing. Such a host waits for a delay before it asks for the lock.
 *
 * The delay helps only while the others can use it. They cannot while the due time is "blocked": the previous run still
 * lasts, or the cluster has no leader. Each host would then use its delay up, and later all would race for the lock as
 * equals. So the delay must come after the block has ended (ADD-ONS.md L17, L18). */
#pragma once

#include "at_due.h"

enum turn {
        TURN_ASK_AFTER_DELAY, /* the normal case */
        TURN_ASK_NOW,
        TURN_DO_NOT_ASK, /* in this attempt, which is never the first */
};

enum turn at_choose_turn(const struct run_plan *plan, const struct due_check *check, bool is_retry);
/* Returns 0 for most hosts. This may send requests. */
uint64_t at_get_delay_ms(const struct start *start, const struct due_check *check);

/* hold_move.h - asks the cluster whether a better host waits for the service (ADD-ONS.md V6).
 *
 * Each host runs "dlockctl hold" for the service, which this file calls a hold. One has the lock, and the others wait
 * in its queue. move_rules.h decides which of them is better. This file fetches the facts for it, at two times:
 *
 * - At the grant. The cluster grants the lock in the order of the queue, whatever the health of the waiters. So before
 *   the service starts, hold_decide_to_pass_on() checks whether a better host waits behind this one.
 * - While the service runs. hold.c regularly calls hold_ask_for_successor(), which does not wait. hold_hear() gets the
 *   answers, and may set hold->move.leaves.
 *
 * An operator can also choose the next host. "dlockctl service move" then acquires a separate lock, the move lock, in
 * which it names the chosen waiter and the holder that shall leave. */
#pragma once

#include "dlock.h"
#include "move_rules.h"

/* The whole state of "dlockctl hold" (hold.h). These functions change its fields "move", "standing" and "stop". They
 * read the lock's name, the client id and the token from "record", and ask the cluster through lease.dlock. */
struct hold;

struct hold_move {
        struct move_memory memory; /* what the rules remember */
        bool was_moved_here;       /* "dlockctl service move" has chosen this hold */
        bool leaves;               /* the result: the hold must stop the service and release the lock */
};

/* Updates hold->standing, and drops the reasons to stay that no longer apply. It returns true if the health of
 * this host has changed. */
bool hold_read_marks(struct hold *hold);
/* Call this after the grant, before the service starts. It waits for the cluster. Returns true if the caller must
 * release the lock, because a better host waits. */
bool hold_decide_to_pass_on(struct hold *hold);
/* Asks who could take the lock over, and does not wait. */
void hold_ask_for_successor(struct hold *hold);
/* Takes any answer that the holder gets. It hands those about "dlockctl service stop" to hold_stop.c. */
void hold_hear(struct hold *hold, const struct dlock_answer *answer);

/* hold_move.c - decides when the hold of a unit gives its service up to another host.
 *
 *   the host is    while it waits                  while it holds the lock, it gives it up if
 *   drained        it stays out of the queue       another hold is next, or shares the lock
 *   ill            its client id begins with ill-  the hold of a host that is not ill is next
 *
 * The cluster knows nothing of this, and grants the lock in the order of the queue. So an ill host that gets the lock
 * looks at the queue first, and passes the lock on. */
#include <string.h>

#include "base/clock.h"
#include "hold.h"
#include "report/services.h"

#define ANSWER_MS 1000
/* If an ill host gets the lock back within this time, it keeps it. Otherwise the service might run nowhere. */
#define PASS_MS 60000

bool hold_read_marks(struct hold *hold)
{
        enum hold_standing before = hold->standing;

        if (!hold->tool->unit)
                return false;
        if (mark_is_drained(&hold->mark))
                hold->standing = HOLD_DRAINED;
        else
                hold->standing = mark_is_ill(hold->tool->unit, &hold->mark) ? HOLD_ILL : HOLD_FIT;
        return hold->standing != before;
}

const char *hold_tell_standing(const struct hold *hold, char text[HOLD_STANDING_BYTES])
{
        (void)snprintf(text, HOLD_STANDING_BYTES, "%s%s%s",
                       hold->standing == HOLD_DRAINED ? "this host is drained" : "the service is ill on this host",
                       *hold->mark.reason ? ": " : "", hold->mark.reason);
        return text;
}

static bool wants_to_leave(const struct hold *hold)
{
        return hold->standing == HOLD_DRAINED || (hold->standing == HOLD_ILL && clock_boottime_ms() >= hold->stay_ms);
}

/* The read is consistent. Otherwise a host that is cut off could stop its service for a waiter that has left. */
static struct dlock_request question(const struct hold *hold, enum dlock_operation operation)
{
        return (struct dlock_request){ .operation = operation, .lock = hold->record.lock, .consistent = true,
                                       .timeout_ms = ANSWER_MS };
}

static bool is_shared_with_hold(const struct hold *hold, const struct dlock_answer *holders)
{
        for (size_t i = 0; holders->outcome == DLOCK_YES && i < holders->count; i++)
                if (holders->rows[i].token != hold->record.token && services_is_hold(&holders->rows[i]))
                        return true;
        return false;
}

void hold_hear(struct hold *hold, const struct dlock_answer *answer)
{
        if (!wants_to_leave(hold))
                return;
        if (answer->operation == DLOCK_OP_QUEUE && services_has_successor(answer, hold->standing == HOLD_ILL))
                hold->leaves = true;
        if (answer->operation == DLOCK_OP_SHOW && hold->standing == HOLD_DRAINED && is_shared_with_hold(hold, answer))
                hold->leaves = true;
}

void hold_ask_for_successor(struct hold *hold)
{
        const struct dlock_request queue = question(hold, DLOCK_OP_QUEUE), holders = question(hold, DLOCK_OP_SHOW);

        (void)hold_read_marks(hold);
        if (!wants_to_leave(hold))
                return;
        (void)dlock_submit(hold->lease.dlock, &queue);
        if (hold->standing == HOLD_DRAINED && hold->tool->slots > 1)
                (void)dlock_submit(hold->lease.dlock, &holders);
        (void)dlock_process(hold->lease.dlock);
}

bool hold_passes_on(struct hold *hold)
{
        const struct dlock_request queue = question(hold, DLOCK_OP_QUEUE);
        struct dlock_answer answer;
        char text[HOLD_STANDING_BYTES];

        (void)hold_read_marks(hold);
        if (!wants_to_leave(hold) || dlock_ask(hold->lease.dlock, &queue, &answer) < 0 ||
            !services_has_successor(&answer, hold->standing == HOLD_ILL))
                return false;
        hold->stay_ms = clock_boottime_ms() + PASS_MS;
        (void)tool_fail(0, "%s goes to the next host, because %s", hold->label, hold_tell_standing(hold, text));
        return true;
}

/* cancel.c - cancels a preempt whose outcome is unknown. cancel.h says when that is needed.
 *
 * The library already knows how to cancel a preempt: it does that when a program stops waiting for a lock, which is
 * called "giving up". dlock_cancel reuses that mechanism. It builds a preempt that looks as if it had been given up,
 * and has the same request id as the original preempt. */
#include "libdlock/cancel.h"

#include <errno.h>

#include "base/os/clock.h"
#include "libdlock/internal.h"

void dlock_ask_once(struct dlock *dlock)
{
        dlock->asks_once = true;
}

void dlock_renew_late_grants(struct dlock *dlock)
{
        dlock->renews_late_grants = true;
}

bool dlock_get_doubt(const struct dlock *dlock, struct dlock_doubt *ret_doubt)
{
        const struct request *request = dlock->current;

        if (!request || request->operation != DLOCK_OP_PREEMPT || request->answer.outcome != DLOCK_UNKNOWN)
                return false;
        *ret_doubt = (struct dlock_doubt){ .client = request->client,
                                           .handle = request->handle,
                                           .seq = request->seq,
                                           .waiter = request->waiter,
                                           .lock = request->name,
                                           .wait_ms = request->wait_ms,
                                           .ttl_ms = request->fixed ? 0 : request->ttl_ms };
        return true;
}

int64_t dlock_cancel(struct dlock *dlock, const struct dlock_doubt *doubt)
{
        if (is_forked(dlock))
                return -ECHILD;
        struct request *request = request_new(dlock);
        if (!request)
                return -ENOMEM;
        request->operation = DLOCK_OP_PREEMPT;
        request->client = doubt->client;
        request->name = doubt->lock;
        request->wait_ms = doubt->wait_ms;
        request->ttl_ms = doubt->ttl_ms;
        request->timeout_ms = dlock->timeout_ms;
        /* If the node answers that the preempt waits in the queue, this flag makes the library remove the waiter. */
        request->given_up = true;
        /* Send a CANCEL instead of the preempt itself. If the node confirms that the preempt was not granted and never
         * will be, the caller gets the outcome in the field "kept", with the details in "kept_answer". */
        request->cancelling = true;
        request->kept = WIRE_NO;
        request->kept_answer.cause = DLOCK_CAUSE_GIVEN_UP;
        int r = request_enter(dlock, request, clock_boottime_ms() + request->timeout_ms);
        if (r < 0) {
                request_free(dlock, request);
                return r;
        }
        /* Each open request has a slot, which holds its request id. Replace that id with the id of the original
         * preempt. */
        struct slot *slot = &dlock->slots[request->slot];
        slot->handle = doubt->handle;
        slot->seq = doubt->seq;
        return (int64_t)request->id;
}

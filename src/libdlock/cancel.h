/* cancel.h - functions for gateways, which send requests in the name of their own clients.
 *
 * A preempt that ends with DLOCK_UNKNOWN may still be granted, and nobody would release that lock. A "doubt" is the
 * data that identifies such a preempt. The gateway gets the doubt from dlock_get_doubt, and passes it to dlock_cancel
 * until the outcome is known.
 *
 * The shared library does not export these functions. */
#pragma once

#include <stdbool.h>

#include "base/id128.h"
#include "base/name.h"
#include "dlock.h"

/* Identifies a preempt whose outcome is unknown. With this struct, any struct dlock of the same user can cancel the
 * preempt. */
struct dlock_doubt {
        struct client_id client;
        /* The fields "handle" and "seq" together are the request id of the preempt. */
        struct id128 handle;
        uint64_t seq;
        /* If this is not 0, the cluster has accepted the preempt, and its request id may be in use again. Do not cancel
         * it then, but release its locks with this number as the token. That works before and after a grant. */
        uint64_t waiter;
        struct lock_name lock;
        /* How long the preempt wanted to wait, and the time to live of its lease. ttl_ms is 0 for a fixed lease. */
        uint64_t wait_ms;
        uint32_t ttl_ms;
};

/* Works like dlock_submit_sized, but sends the request under the client id in the parameter "client". Normally the
 * library refuses a request while REQUESTS_MAX others are in flight. It does not refuse a request with such a client
 * id, so the caller needs a limit of its own. If "client" is NULL, the function is the same as dlock_submit_sized. */
int64_t dlock_submit_as(struct dlock *dlock, const char *client, const struct dlock_request *request, size_t size);
/* A preempt that wants to wait may time out before it gets a place in the lock's queue, or lose its place because its
 * lease expires. By default, the library then sends the preempt again. This function turns that off for all requests of
 * the struct dlock, so the caller gets the failure as its answer. A wait then ends with DLOCK_UNKNOWN unless the
 * cluster has refused the lock, and has confirmed that the waiter is gone. */
void dlock_ask_once(struct dlock *dlock);
/* An election may delay a grant for most of its lease, or longer. If the preempt wants to wait, the library then renews
 * the lease before it answers. This function turns that on for the other preempts too, except for fixed leases. */
void dlock_renew_late_grants(struct dlock *dlock);
/* Gets the doubt for the answer that dlock_next has just returned. Returns false unless that answer belongs to a
 * preempt and is DLOCK_UNKNOWN. */
bool dlock_get_doubt(const struct dlock *dlock, struct dlock_doubt *ret_doubt);
/* Cancels the preempt that the doubt names. Returns the id of the cancel, or -errno. The answer to the cancel is one of
 * these:
 *   DLOCK_NO                           The preempt was not granted, and never will be.
 *   DLOCK_YES                          It was granted, so release the token.
 *   DLOCK_UNKNOWN, DLOCK_UNREACHABLE   The doubt remains.
 * In the last case, cancel again, unless the doubt of that answer names a waiter. */
int64_t dlock_cancel(struct dlock *dlock, const struct dlock_doubt *doubt);

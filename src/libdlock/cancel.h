/* cancel.h - for gateways: asks in the name of other clients, and cancels a preempt that ended "unknown".
 * The shared library does not export these functions. */
#pragma once

#include <stdbool.h>

#include "base/id128.h"
#include "base/name.h"
#include "dlock.h"

/* Names the request to the nodes, through any handle of the same user. */
struct dlock_doubt {
        struct client_id client;
        struct id128 handle;
        uint64_t seq;
        struct lock_name lock;
        uint64_t wait_ms;
        uint32_t ttl_ms;
};

/* As dlock_submit_sized, but with this client id. The caller must limit the number of such requests.
 * client NULL: the id and the limit of the handle apply. */
int64_t dlock_submit_as(struct dlock *dlock, const char *client, const struct dlock_request *request, size_t size);
/* From now on, a wait that gets no place in the queue within its timeout ends. It is not sent again. */
void dlock_ask_once(struct dlock *dlock);
/* For the answer that dlock_next has just returned. False: it is no preempt with DLOCK_UNKNOWN. */
bool dlock_get_doubt(const struct dlock *dlock, struct dlock_doubt *ret_doubt);
/* Cancels that request. Returns the id of the cancel, or -errno as dlock_submit does. Its answer is DLOCK_NO: the
 * request is not granted, and never will be; DLOCK_YES: it was granted, so release the token; DLOCK_UNKNOWN or
 * DLOCK_UNREACHABLE: cancel again, because the doubt remains. */
int64_t dlock_cancel(struct dlock *dlock, const struct dlock_doubt *doubt);

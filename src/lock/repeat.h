/* repeat.h - requests that the cluster has accepted before (A1). Internal to lock/.
 *
 * A request id is a handle and a sequence number. The table keeps the last result of each handle, and a copy of that
 * request gets the same answer. A CANCEL has the id of the request that it cancels. */
#pragma once

#include "lock/decide.h"

/* False: the request is new, and the decision is unchanged. */
bool lock_repeat_decide(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, struct lock_decision *decision);

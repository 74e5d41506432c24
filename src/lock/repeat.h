/* repeat.h - recognizes a request that the cluster has accepted before. Internal to lock/.
 *
 * A client that gets no answer sends its request again, perhaps through another node. The request must still take
 * effect only once (SAFETY.md A1). So each request has an id, which has two parts: the "handle", a 128-bit id that the
 * client uses for a series of requests, and a sequence number within that series. The table keeps the result of the
 * last accepted request of each handle. If a copy of that request arrives, it gets the same answer, and makes no new
 * entry.
 *
 * A CANCEL carries the id of the request that it cancels. So the result of that request is found in the same way. */
#pragma once

#include "lock/decide.h"

/* Returns false if the request is new, and leaves the decision unchanged. Otherwise it fills in the decision, and
 * returns true:
 * - A copy of a request gets the earlier answer.
 * - A request that may be a copy, but whose result is no longer known, gets LOCK_UNKNOWN.
 * - A CANCEL may be for a request that was queued and has not got its lock. Only in this case does the decision make a
 *   new entry. */
bool lock_repeat_decide(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, struct lock_decision *decision);

/* True if the request can change no hold and no waiter, but only settles what became of an earlier request. That holds
 * for a copy of an accepted request, and for a CANCEL that removes no waiter. */
bool lock_repeat_only_settles(const struct lock_table *table, const struct lock_request *request);

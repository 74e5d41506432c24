/* repeat.h - recognizes a request that the cluster has accepted before. Internal to lock/.
 *
 * A client that gets no answer sends its request again, perhaps through another node. The request must still take
 * effect only once (A1). So each request has an id, which consists of the client's handle and a sequence number. The
 * table keeps the result of the last accepted request of each handle. If a copy of that request arrives, it gets the
 * same answer, and makes no new entry.
 *
 * A CANCEL carries the id of the request that it cancels. So it finds that request's result in the same way. */
#pragma once

#include "lock/decide.h"

/* Returns false if the request is new, and leaves the decision unchanged. Otherwise it decides the request: a copy gets
 * its earlier answer, and a request whose result is no longer known gets LOCK_UNKNOWN. A CANCEL of a request that waits
 * in a queue needs an entry of its own. */
bool lock_repeat_decide(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, struct lock_decision *decision);

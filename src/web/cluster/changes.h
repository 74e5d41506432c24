/* changes.h - follows the changes of locks with one "watch" of libdlock, and passes them to all subscriptions. Each
 * client of /v1/events has one subscription.
 *
 * Each change has an "index", its place in the cluster's log, from 1 on. A client that reconnects names the last index
 * that it has seen, and gets what it has missed. If that is too old, or the client is new, it gets DLOCK_CHANGE_ANEW,
 * which tells it to read the list of locks.
 *
 * A busy cluster has thousands of changes a second, while the dashboard shows only a few. So if all subscriptions
 * accept "gaps", the watch is closed after WEB_CHANGES_PER_SECOND changes, for the rest of that second. */
#pragma once

#include "web/cluster/cluster.h"

struct changes;

struct changes *changes_new(struct cluster *cluster);
/* Also frees the subscriptions. The cluster must deliver no more answers. */
void changes_free(struct changes *changes);

/* "after" is the last index that the client has seen, or 0. on_gap gets the estimated size of each gap. If it is NULL,
 * the subscription accepts no gaps. cluster_unsubscribe() frees the result, but no handler may call that. */
struct cluster_subscription *changes_subscribe(struct changes *changes, uint64_t after, cluster_change_handler handler,
                                               void (*on_gap)(uint64_t changes, void *context), void *context);

/* Opens, reads or closes the watch, and calls the handlers. Call it whenever the node may have sent something. */
void changes_take(struct changes *changes);
/* Returns the milliseconds until changes_take() must be called in any case, or -1 for never. */
int changes_get_timeout(const struct changes *changes);

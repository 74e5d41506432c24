/* subscriptions.h - the clients that want the changes of locks. changes.c feeds them from one watch of the cluster.
 *
 * Each change has an "index", its place in the cluster's log. A new subscription gets nothing until it "begins". Say
 * that the changes 101 to 150 are kept in the "ring" by then:
 *
 *     its client has seen   it first gets
 *     140                   the changes 141 to 150
 *     nothing               DLOCK_CHANGE_ANEW, which tells the client to read the list of locks
 *     90                    DLOCK_CHANGE_ANEW, and then the changes 101 to 150
 *
 * A "gap" is a run of changes that are left out under high load. No handler may call cluster_unsubscribe(). */
#pragma once

#include <sys/queue.h>

#include "web/cluster/change_ring.h"
#include "web/cluster/cluster.h"

#define NO_INDEX 0

/* The owner sets the callback and its context, and zeroes the list. */
struct subscriptions {
        void (*on_empty)(void *context); /* the last subscription has ended */
        void *context;
        LIST_HEAD(, cluster_subscription) list; /* the newest first */
};

/* "after" is the last index that the client has seen, or NO_INDEX. Without on_gap, it accepts no gaps.
 * cluster_unsubscribe() frees the result. */
struct cluster_subscription *subscriptions_add(struct subscriptions *all, uint64_t after,
                                               cluster_change_handler handler,
                                               void (*on_gap)(uint64_t changes, void *context), void *context);
void subscriptions_end_all(struct subscriptions *all);

bool subscriptions_exist(const struct subscriptions *all);
/* Returns "after" of the newest subscription, which must exist. */
uint64_t subscriptions_get_newest_after(const struct subscriptions *all);
bool subscriptions_accept_gaps(const struct subscriptions *all);

/* Lets the new subscriptions begin, and sends DLOCK_CHANGE_ANEW to those that were told of an outage. watch_index says
 * how far the watch has read. */
void subscriptions_begin(struct subscriptions *all, const struct change_ring *ring, uint64_t watch_index);
/* Tells each subscription once that the node is down or cut off. */
void subscriptions_send_unknown(struct subscriptions *all);
/* Makes them all new again, as if their clients had seen nothing. */
void subscriptions_reset(struct subscriptions *all);

/* These two tell the subscriptions that have begun. For a gap, all of those must accept it. */
void subscriptions_send_change(const struct subscriptions *all, const struct dlock_change *change);
void subscriptions_send_gap(const struct subscriptions *all, uint64_t size);

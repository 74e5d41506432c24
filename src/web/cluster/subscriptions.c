#include "web/cluster/subscriptions.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"

struct cluster_subscription {
        LIST_ENTRY(cluster_subscription) link;
        struct subscriptions *all;
        cluster_change_handler handler;
        void (*on_gap)(uint64_t changes, void *context);
        void *context;
        bool is_new;           /* it gets no changes until begin_subscription() has run */
        bool needs_anew;       /* it has got DLOCK_CHANGE_UNKNOWN, and no DLOCK_CHANGE_ANEW since */
        uint64_t resume_after; /* the last index that its client has seen, or NO_INDEX */
};

/* --- the list --- */

struct cluster_subscription *subscriptions_add(struct subscriptions *all, uint64_t after,
                                               cluster_change_handler handler,
                                               void (*on_gap)(uint64_t changes, void *context), void *context)
{
        struct cluster_subscription *subscription = alloc_zeroed(1, sizeof(*subscription));

        *subscription = (struct cluster_subscription){
                .all = all,
                .handler = handler,
                .on_gap = on_gap,
                .context = context,
                .is_new = true,
                .resume_after = after,
        };
        LIST_INSERT_HEAD(&all->list, subscription, link);
        return subscription;
}

void cluster_unsubscribe(struct cluster_subscription *subscription)
{
        if (!subscription)
                return;

        struct subscriptions *all = subscription->all;

        LIST_REMOVE(subscription, link);
        free(subscription);
        if (LIST_EMPTY(&all->list))
                all->on_empty(all->context);
}

void subscriptions_end_all(struct subscriptions *all)
{
        while (!LIST_EMPTY(&all->list))
                /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it loses track of queue(3) */
                cluster_unsubscribe(LIST_FIRST(&all->list));
}

bool subscriptions_exist(const struct subscriptions *all)
{
        return !LIST_EMPTY(&all->list);
}

uint64_t subscriptions_get_newest_after(const struct subscriptions *all)
{
        return LIST_FIRST(&all->list)->resume_after;
}

bool subscriptions_accept_gaps(const struct subscriptions *all)
{
        const struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &all->list, link)
                if (!subscription->on_gap)
                        return false;
        return true;
}

/* --- beginning --- */

static struct dlock_change make_change_without_lock(int kind)
{
        return (struct dlock_change){ .kind = kind, .lock = "", .owner = "", .host = "", .unit = "", .note = "" };
}

/* "after" is the index that the client will name if it reconnects. */
static void send_anew(struct cluster_subscription *subscription, uint64_t index, uint64_t after)
{
        struct dlock_change anew = make_change_without_lock(DLOCK_CHANGE_ANEW);

        anew.index = index;
        anew.after = after;
        subscription->needs_anew = false;
        subscription->handler(&anew, subscription->context);
}

/* Replays the changes that the client has missed. If they are not all kept, it gets DLOCK_CHANGE_ANEW first. */
static void begin_subscription(struct cluster_subscription *subscription, const struct change_ring *ring,
                               uint64_t watch_index)
{
        const uint64_t after = subscription->resume_after;

        /* A client can resume anywhere between these two. MAX keeps that range from being empty. */
        const uint64_t oldest_index = ring->complete_after;
        const uint64_t newest_index = MAX(watch_index, oldest_index);

        subscription->is_new = false;
        if (after != NO_INDEX && after >= oldest_index && after <= newest_index) {
                change_ring_replay(ring, after, subscription->handler, subscription->context);
                return;
        }

        /* A client that asks for more than is kept still gets the kept changes, so that a second dashboard shows what
         * the first one does. A full ring and one more event might not fit into its stream. */
        const bool gets_ring = after != NO_INDEX && after < oldest_index && ring->added < WEB_CHANGES_KEPT;

        if (gets_ring) {
                send_anew(subscription, oldest_index, oldest_index);
                change_ring_replay(ring, oldest_index, subscription->handler, subscription->context);
        } else {
                send_anew(subscription, watch_index, newest_index);
        }
}

void subscriptions_begin(struct subscriptions *all, const struct change_ring *ring, uint64_t watch_index)
{
        struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &all->list, link) {
                if (subscription->is_new)
                        begin_subscription(subscription, ring, watch_index);
                if (subscription->needs_anew)
                        send_anew(subscription, watch_index, watch_index);
        }
}

void subscriptions_send_unknown(struct subscriptions *all)
{
        const struct dlock_change unknown = make_change_without_lock(DLOCK_CHANGE_UNKNOWN);
        struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &all->list, link) {
                if (!subscription->needs_anew)
                        subscription->handler(&unknown, subscription->context);
                subscription->needs_anew = true;
        }
}

void subscriptions_reset(struct subscriptions *all)
{
        struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &all->list, link) {
                subscription->is_new = true;
                subscription->resume_after = NO_INDEX;
        }
}

/* --- sending --- */

void subscriptions_send_change(const struct subscriptions *all, const struct dlock_change *change)
{
        const struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &all->list, link)
                if (!subscription->is_new)
                        subscription->handler(change, subscription->context);
}

void subscriptions_send_gap(const struct subscriptions *all, uint64_t size)
{
        const struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &all->list, link)
                if (!subscription->is_new)
                        subscription->on_gap(size, subscription->context);
}

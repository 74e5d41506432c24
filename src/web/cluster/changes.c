/* changes.c - follows the changes of locks with one watch of libdlock, and passes them to all subscriptions. Each
 * client of /v1/events has one subscription. The event loop calls changes_take whenever the node may have sent
 * something.
 *
 * The watch is open only while somebody subscribes. Opening it takes two steps: ask_for_index asks the node for its
 * present log index, and open_watch gets the answer. Without an index, a watch would first list all held locks, of
 * which there may be millions.
 *
 * A client that reconnects names the index at which it wants to resume. For that, the ring buffer changes->kept has all
 * changes after the index changes->kept_after. If the client has missed older ones, it gets DLOCK_CHANGE_ANEW, which
 * tells it to read the list of locks again.
 *
 * A busy cluster has thousands of changes a second, while the dashboard shows only a few. So if all subscriptions
 * accept gaps, the watch is "throttled": after WEB_CHANGES_PER_SECOND changes, it is closed for the rest of that
 * second. changes->throttled_at is the index at which the gap begins, or 0 if there is no gap. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "format/rule.h"
#include "report/report.h"
#include "web/cluster/observer.h"

#define SECOND_MS 1000

struct cluster_subscription {
        LIST_ENTRY(cluster_subscription) link;
        struct changes *changes;
        cluster_change_handler handler;
        /* Gets the estimated size of each gap. If it is NULL, the subscription accepts no gaps. */
        void (*on_gap)(uint64_t changes, void *context);
        void *context;
        bool is_new;           /* it gets no changes until begin_subscription has run */
        uint64_t resume_after; /* the last index that the client has seen; 0: it begins at the present */
};

/* The copy and its texts are one allocation. */
static struct dlock_change *copy_change(struct dlock_change change)
{
        const char **texts[] = { &change.lock, &change.owner, &change.host, &change.unit, &change.note };
        size_t size = sizeof(change), used = sizeof(change);

        for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
                size += strlen(*texts[i]) + 1;
        char *block = alloc_zeroed(1, size);
        for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
                *texts[i] = strcpy(block + used, *texts[i]);
                used += strlen(*texts[i]) + 1;
        }
        return memcpy(block, &change, sizeof(change));
}

static void stop_watch(struct changes *changes)
{
        changes->watch = dlock_watch_free(changes->watch);
        for (size_t i = 0; i < WEB_CHANGES_KEPT; i++)
                free(TAKE_POINTER(changes->kept[i]));
        changes->count = 0;
        changes->throttled_at = 0;
}

/* The node no longer has the changes that the watch needs next. changes_take will open a new watch at the present, and
 * each subscription then gets DLOCK_CHANGE_ANEW. */
static void restart_watch(struct changes *changes)
{
        struct cluster_subscription *subscription;

        stop_watch(changes);
        LIST_FOREACH(subscription, &changes->subscriptions, link) {
                subscription->is_new = true;
                subscription->resume_after = 0;
        }
}

static void keep_and_publish(struct changes *changes, const struct dlock_change *change)
{
        struct dlock_change **slot = &changes->kept[changes->count % WEB_CHANGES_KEPT];
        struct cluster_subscription *subscription;

        /* Each key of dlock-redis is a lock, and they can change very often. They do not count for the throttle,
         * because the changes of other locks would be lost in the gaps. */
        if (!rule_is_redis_key(change->lock))
                changes->taken_in_second++;

        /* If the ring buffer is full, this change replaces the oldest one. */
        if (*slot)
                changes->kept_after = (*slot)->index;
        free(*slot);
        *slot = copy_change(*change);
        changes->count++;

        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->is_new)
                        subscription->handler(*slot, subscription->context);
}

/* Replays the changes that the subscriber has missed. If they are not all kept, it gets DLOCK_CHANGE_ANEW instead. */
static void begin_subscription(struct changes *changes, struct cluster_subscription *subscription)
{
        const uint64_t watch_index = dlock_watch_get_index(changes->watch), after = subscription->resume_after;
        /* A client can resume anywhere from kept_after to newest_index. MAX keeps that range from being empty. */
        const uint64_t newest_index = MAX(watch_index, changes->kept_after);
        /* The field "after" is the index that the client will name if it reconnects. */
        const struct dlock_change anew = { .kind = DLOCK_CHANGE_ANEW,
                                           .lock = "",
                                           .owner = "",
                                           .host = "",
                                           .unit = "",
                                           .note = "",
                                           .index = watch_index,
                                           .after = newest_index };

        subscription->is_new = false;
        if (after == 0 || after < changes->kept_after || after > newest_index) {
                subscription->handler(&anew, subscription->context);
                return;
        }
        for (uint64_t i = changes->count - MIN(changes->count, (uint64_t)WEB_CHANGES_KEPT); i < changes->count; i++)
                if (changes->kept[i % WEB_CHANGES_KEPT]->index > after)
                        subscription->handler(changes->kept[i % WEB_CHANGES_KEPT], subscription->context);
}

static bool must_throttle(const struct changes *changes)
{
        const struct cluster_subscription *subscription;

        if (changes->taken_in_second < WEB_CHANGES_PER_SECOND)
                return false;
        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->on_gap)
                        return false;
        return true;
}

/* Tells the subscriptions how much they have missed. New ones have missed nothing. All others have an on_gap, as
 * must_throttle has checked. */
static void report_gap(const struct changes *changes, uint64_t present_index)
{
        const struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->is_new && present_index > changes->throttled_at)
                        subscription->on_gap(present_index - changes->throttled_at, subscription->context);
}

/* Gets the answer to ask_for_index. If anything fails here, the watch stays closed, and changes_take asks again. */
static void open_watch(const struct dlock_answer *answer, void *context)
{
        struct observer *observer = context;
        struct changes *changes = &observer->changes;
        const struct cluster_subscription *newest = LIST_FIRST(&changes->subscriptions);
        const uint64_t present = answer->outcome == DLOCK_YES ? answer->status->applied : 0;

        changes->awaits_index = false;
        if (!newest || present == 0)
                return;
        /* The watch and the empty ring buffer both begin at kept_after. After a gap, that is the present. Otherwise the
         * newest subscription may ask for an earlier index. */
        if (changes->throttled_at != 0) {
                report_gap(changes, present);
                changes->kept_after = MAX(present, changes->throttled_at);
                changes->throttled_at = 0;
        } else {
                changes->kept_after = newest->resume_after != 0 ? MIN(newest->resume_after, present) : present;
        }
        (void)dlock_watch_new(&changes->watch, cluster_get_reader(observer->cluster), NULL, 0, changes->kept_after);
}

/* Begins to open the watch, unless nobody needs it, or it is too early. */
static void ask_for_index(struct observer *observer, uint64_t now_ms)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS };
        struct changes *changes = &observer->changes;
        const bool is_too_early = changes->throttled_at != 0 && now_ms < changes->second_ends_ms;

        if (!changes->awaits_index && !is_too_early && !LIST_EMPTY(&changes->subscriptions))
                changes->awaits_index = cluster_ask(observer->cluster, NULL, &request, open_watch, observer, NULL) == 0;
}

/* Only a throttled watch needs a timer, which wakes the event loop at the end of the second. */
int changes_get_timeout(const struct changes *changes)
{
        if (changes->throttled_at == 0 || changes->awaits_index)
                return -1;
        return (int)time_between(clock_monotonic_ms(), changes->second_ends_ms);
}

/* Publishes the changes that have arrived, as far as the throttle allows. restart_watch may close the watch. */
static void read_watch(struct changes *changes, uint64_t now_ms)
{
        struct dlock_change change;

        if (now_ms >= changes->second_ends_ms) {
                changes->second_ends_ms = now_ms + SECOND_MS;
                changes->taken_in_second = 0;
        }
        while (changes->watch && !must_throttle(changes) && dlock_watch_next(changes->watch, &change) > 0)
                if (change.kind == DLOCK_CHANGE_ANEW)
                        restart_watch(changes);
                else if (change.kind < DLOCK_CHANGE_LISTED) /* a grant, or the end of a hold */
                        keep_and_publish(changes, &change);
}

void changes_take(struct observer *observer)
{
        struct changes *changes = &observer->changes;
        struct cluster_subscription *subscription;
        const uint64_t now_ms = clock_monotonic_ms();

        if (changes->watch)
                read_watch(changes, now_ms);

        if (!changes->watch) {
                ask_for_index(observer, now_ms);
        } else if (must_throttle(changes)) {
                const uint64_t index = dlock_watch_get_index(changes->watch);

                stop_watch(changes);
                changes->throttled_at = index;
        } else {
                LIST_FOREACH(subscription, &changes->subscriptions, link)
                        if (subscription->is_new)
                                begin_subscription(changes, subscription);
        }
}

struct cluster_subscription *cluster_subscribe(struct cluster *cluster, uint64_t after, cluster_change_handler handler,
                                               void (*on_gap)(uint64_t changes, void *context), void *context)
{
        struct observer *observer = cluster_get_context(cluster);
        struct cluster_subscription *subscription = alloc_zeroed(1, sizeof(*subscription));

        *subscription = (struct cluster_subscription){ .changes = &observer->changes,
                                                       .handler = handler,
                                                       .on_gap = on_gap,
                                                       .context = context,
                                                       .is_new = true,
                                                       .resume_after = after };
        LIST_INSERT_HEAD(&observer->changes.subscriptions, subscription, link);
        cluster_wake(cluster);
        return subscription;
}

void cluster_unsubscribe(struct cluster_subscription *subscription)
{
        if (!subscription)
                return;
        LIST_REMOVE(subscription, link);
        if (LIST_EMPTY(&subscription->changes->subscriptions))
                stop_watch(subscription->changes);
        free(subscription);
}

void changes_stop(struct changes *changes)
{
        while (!LIST_EMPTY(&changes->subscriptions))
                /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it loses track of queue(3) */
                cluster_unsubscribe(LIST_FIRST(&changes->subscriptions));
}

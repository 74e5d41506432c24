/* changes.c - follows the changes of locks with one watch of libdlock, and passes them to all subscriptions. Each
 * client of /v1/events has one subscription. Begin at changes_take, which the event loop calls whenever the node may
 * have sent something.
 *
 * The watch exists only while somebody subscribes. To start it, this file first asks the node for its present log
 * index. A watch that begins at an index does not list the held locks, of which there may be millions.
 *
 * A client that reconnects names the index at which it wants to resume. For that, the ring buffer changes->kept has all
 * changes after the index changes->kept_after. If the client has missed older ones, it gets DLOCK_CHANGE_ANEW, which
 * tells it to read the list of locks again.
 *
 * A busy cluster has thousands of changes a second, while the dashboard shows only a few. So if all subscriptions
 * accept gaps, the watch is "throttled": it is closed after WEB_CHANGES_PER_SECOND changes, and opened at the present
 * index in the next second. In between, changes->throttled_at is the last index that it saw. Otherwise that field is
 * 0. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "format/rule.h"
#include "web/cluster/observer.h"

#define SECOND_MS 1000

struct cluster_subscription {
        LIST_ENTRY(cluster_subscription) link;
        struct changes *changes;
        cluster_change_handler handler;
        /* Gets the estimated size of each gap. If it is NULL, the subscription accepts no gaps. */
        void (*skipped)(uint64_t changes, void *context);
        void *context;
        bool must_begin; /* it gets no changes until begin_subscription has run */
        uint64_t after;  /* the index after which it wants to resume; 0: at the present */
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
                subscription->must_begin = true;
                subscription->after = 0;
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
                if (!subscription->must_begin)
                        subscription->handler(*slot, subscription->context);
}

/* Replays the changes that the subscriber has missed. If they are not all kept, it gets DLOCK_CHANGE_ANEW instead. */
static void begin_subscription(struct changes *changes, struct cluster_subscription *subscription)
{
        const uint64_t index = dlock_watch_get_index(changes->watch), after = subscription->after;
        /* A subscriber can resume between kept_after, where the ring buffer begins, and the newest index known here. */
        const uint64_t newest_index = MAX(index, changes->kept_after);
        const struct dlock_change anew = { .kind = DLOCK_CHANGE_ANEW,
                                           .lock = "",
                                           .owner = "",
                                           .host = "",
                                           .unit = "",
                                           .note = "",
                                           .index = index,
                                           .after = newest_index };

        subscription->must_begin = false;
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
                if (!subscription->skipped)
                        return false;
        return true;
}

/* Tells the subscriptions the size of the gap. All that have begun have the function "skipped", or the watch would not
 * have been throttled. Those that came since then still have must_begin. */
static void end_throttle(struct changes *changes, uint64_t present_index)
{
        struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->must_begin && present_index > changes->throttled_at)
                        subscription->skipped(present_index - changes->throttled_at, subscription->context);
        changes->kept_after = MAX(present_index, changes->throttled_at);
        changes->throttled_at = 0;
}

/* Gets the status that start_watch_if_wanted has asked for. After a throttle, the watch begins at the present.
 * Otherwise it begins where the newest subscription wants to resume, if that names an index. */
static void open_watch(const struct dlock_answer *answer, void *context)
{
        struct observer *observer = context;
        struct changes *changes = &observer->changes;
        const struct cluster_subscription *subscription = LIST_FIRST(&changes->subscriptions);
        uint64_t present = answer->outcome == DLOCK_YES ? answer->status->applied : 0;

        changes->is_starting = false;
        if (!subscription || present == 0)
                return; /* the next iteration asks again, if somebody still wants to know */
        if (changes->throttled_at != 0)
                end_throttle(changes, present);
        else
                changes->kept_after = subscription->after != 0 ? MIN(subscription->after, present) : present;
        /* If this fails, the watch stays closed, and changes_take starts it again. */
        (void)dlock_watch_new(&changes->watch, cluster_get_reader(observer->cluster), NULL, 0, changes->kept_after);
}

static void start_watch_if_wanted(struct observer *observer)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS };
        struct changes *changes = &observer->changes;

        if (!changes->is_starting && !LIST_EMPTY(&changes->subscriptions))
                changes->is_starting = cluster_ask(observer->cluster, NULL, &request, open_watch, observer, NULL) == 0;
}

int changes_get_timeout(const struct changes *changes)
{
        uint64_t now_ms = clock_monotonic_ms(), end_ms = changes->second_began_ms + SECOND_MS;

        if (changes->throttled_at == 0 || changes->is_starting)
                return -1;
        return now_ms < end_ms ? (int)(end_ms - now_ms) : 0;
}

/* The watch is in one of four states:
 * - open: changes->watch is set.
 * - starting: is_starting is set, until open_watch gets the present index.
 * - throttled: throttled_at is set, and the watch is started again when the second is over.
 * - closed: none of these is set, and the watch is started as soon as there is a subscription. */
void changes_take(struct observer *observer)
{
        struct changes *changes = &observer->changes;
        struct cluster_subscription *subscription;
        struct dlock_change change;
        uint64_t now_ms = clock_monotonic_ms();
        bool is_new_second = now_ms - changes->second_began_ms >= SECOND_MS;

        /* A new second begins only with an open watch. So after a throttle, a failed start is repeated at once. */
        if (is_new_second && changes->watch) {
                changes->second_began_ms = now_ms;
                changes->taken_in_second = 0;
        }
        while (changes->watch && !must_throttle(changes) && dlock_watch_next(changes->watch, &change) > 0)
                if (change.kind == DLOCK_CHANGE_ANEW)
                        restart_watch(changes);
                else if (change.kind < DLOCK_CHANGE_LISTED) /* a grant, or the end of a hold */
                        keep_and_publish(changes, &change);
        if (!changes->watch) {
                if (changes->throttled_at == 0 || is_new_second)
                        start_watch_if_wanted(observer);
        } else if (must_throttle(changes)) {
                uint64_t index = dlock_watch_get_index(changes->watch);

                stop_watch(changes);
                changes->throttled_at = index;
        } else {
                LIST_FOREACH(subscription, &changes->subscriptions, link)
                        if (subscription->must_begin)
                                begin_subscription(changes, subscription);
        }
}

struct cluster_subscription *cluster_subscribe(struct cluster *cluster, uint64_t after, cluster_change_handler handler,
                                               void (*skipped)(uint64_t changes, void *context), void *context)
{
        struct observer *observer = cluster_get_context(cluster);
        struct changes *changes = &observer->changes;
        struct cluster_subscription *subscription = alloc_zeroed(1, sizeof(*subscription));
        *subscription = (struct cluster_subscription){ .changes = changes,
                                                       .handler = handler,
                                                       .skipped = skipped,
                                                       .context = context,
                                                       .must_begin = true,
                                                       .after = after };
        LIST_INSERT_HEAD(&changes->subscriptions, subscription, link);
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

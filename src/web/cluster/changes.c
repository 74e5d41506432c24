/* changes.c - one watch that all subscriptions share.
 *
 * It begins where the first subscription wants to continue, or at the present, and ends with the last subscription. It
 * never lists the held locks: there may be millions.
 *
 * When more happens than anybody wants to read, the watch is throttled for a part of each second, and then begins at
 * the present. Otherwise a page that shows ten changes a second would cost the nodes some thousand. */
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
        void (*skipped)(uint64_t changes, void *context);
        void *context;
        bool is_new;    /* it was told nothing yet */
        uint64_t after; /* where it wants to continue; 0: nowhere */
};

static char *put_text(char *place, const char **text)
{
        size_t size = strlen(*text) + 1;

        *text = memcpy(place, *text, size);
        return place + size;
}

/* A copy in one piece. */
static struct dlock_change *copy_change(const struct dlock_change *change)
{
        struct dlock_change *copy;
        char *place;

        copy = alloc_zeroed(1, sizeof(*copy) + strlen(change->lock) + strlen(change->owner) + strlen(change->host) +
                                       strlen(change->unit) + strlen(change->note) + 5);
        *copy = *change;
        place = (char *)(copy + 1);
        place = put_text(place, &copy->lock);
        place = put_text(place, &copy->owner);
        place = put_text(place, &copy->host);
        place = put_text(place, &copy->unit);
        (void)put_text(place, &copy->note);
        return copy;
}

static void forget_oldest(struct changes *changes)
{
        struct dlock_change **oldest = &changes->kept[changes->count % WEB_CHANGES_KEPT];

        if (!*oldest)
                return;
        changes->begin = (*oldest)->index;
        free(TAKE_POINTER(*oldest));
}

static void notify_subscribers(struct changes *changes, const struct dlock_change *change)
{
        struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->is_new)
                        subscription->handler(change, subscription->context);
}

static void stop_watch(struct changes *changes)
{
        changes->watch = dlock_watch_free(changes->watch);
        for (size_t i = 0; i < WEB_CHANGES_KEPT; i++)
                free(TAKE_POINTER(changes->kept[i]));
        changes->count = 0;
        changes->left = 0;
}

/* The node has forgotten where the watch was. Everybody begins anew. */
static void restart_watch(struct changes *changes)
{
        struct cluster_subscription *subscription;

        stop_watch(changes);
        LIST_FOREACH(subscription, &changes->subscriptions, link) {
                subscription->is_new = true;
                subscription->after = 0;
        }
}

static void take_change(struct changes *changes, const struct dlock_change *change)
{
        struct dlock_change *copy;

        if (change->kind == DLOCK_CHANGE_ANEW) {
                restart_watch(changes);
                return;
        }
        if (change->kind >= DLOCK_CHANGE_LISTED)
                return; /* it tells of no change */
        /* Keys must not throttle the watch, or it would miss the changes of other locks. */
        if (!rule_is_redis_key(change->lock))
                changes->taken++;
        copy = copy_change(change);
        forget_oldest(changes);
        changes->kept[changes->count++ % WEB_CHANGES_KEPT] = copy;
        notify_subscribers(changes, copy);
}

/* Repeats what came after its last change, or says that this is not known. */
static void begin_subscription(struct changes *changes, struct cluster_subscription *subscription)
{
        const uint64_t index = dlock_watch_get_index(changes->watch), after = subscription->after;
        const struct dlock_change anew = { .kind = DLOCK_CHANGE_ANEW,
                                           .lock = "",
                                           .owner = "",
                                           .host = "",
                                           .unit = "",
                                           .note = "",
                                           .index = index,
                                           .after = index > changes->begin ? index : changes->begin };

        subscription->is_new = false;
        if (after == 0 || after < changes->begin || after > anew.after) {
                subscription->handler(&anew, subscription->context);
                return;
        }
        for (uint64_t i = changes->count > WEB_CHANGES_KEPT ? changes->count - WEB_CHANGES_KEPT : 0; i < changes->count;
             i++)
                if (changes->kept[i % WEB_CHANGES_KEPT]->index > after)
                        subscription->handler(changes->kept[i % WEB_CHANGES_KEPT], subscription->context);
}

static bool may_throttle(const struct changes *changes)
{
        const struct cluster_subscription *subscription;

        if (changes->taken < WEB_CHANGES_PER_SECOND)
                return false;
        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->skipped)
                        return false;
        return true;
}

static void throttle_watch(struct changes *changes)
{
        uint64_t index = dlock_watch_get_index(changes->watch);

        stop_watch(changes);
        changes->left = index;
}

/* now: the present, as an index. */
static void end_throttle(struct changes *changes, uint64_t now)
{
        struct cluster_subscription *subscription;

        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (!subscription->is_new && now > changes->left)
                        subscription->skipped(now - changes->left, subscription->context);
        changes->begin = now > changes->left ? now : changes->left;
        changes->left = 0;
}

/* The watch begins where one of the subscriptions wants to continue, or at the present. */
static void on_status(const struct dlock_answer *answer, void *context)
{
        struct observer *observer = context;
        struct changes *changes = &observer->changes;
        const struct cluster_subscription *subscription = LIST_FIRST(&changes->subscriptions);
        uint64_t now = answer->outcome == DLOCK_YES ? answer->status->applied : 0;

        changes->starting = false;
        if (!subscription || now == 0)
                return; /* the next iteration asks again, if somebody still wants to know */
        if (changes->left != 0)
                end_throttle(changes, now);
        else
                changes->begin = subscription->after != 0 && subscription->after < now ? subscription->after : now;
        if (dlock_watch_new(&changes->watch, cluster_get_reader(observer->cluster), NULL, 0, changes->begin) < 0)
                changes->watch = NULL;
}

static void start_watch(struct observer *observer)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS };

        observer->changes.starting = cluster_ask(observer->cluster, NULL, &request, on_status, observer, NULL) == 0;
}

int changes_get_timeout(const struct changes *changes)
{
        uint64_t now = clock_monotonic_ms(), end = changes->second_ms + SECOND_MS;

        if (changes->left == 0 || changes->starting)
                return -1;
        return now < end ? (int)(end - now) : 0;
}

void changes_take(struct observer *observer)
{
        struct changes *changes = &observer->changes;
        struct cluster_subscription *subscription;
        struct dlock_change change;
        uint64_t now = clock_monotonic_ms();
        bool is_over = now - changes->second_ms >= SECOND_MS;

        if (is_over && changes->watch) {
                changes->second_ms = now;
                changes->taken = 0;
        }
        while (changes->watch && !may_throttle(changes) && dlock_watch_next(changes->watch, &change) > 0)
                take_change(changes, &change);
        if (!changes->watch) {
                if (!changes->starting && !LIST_EMPTY(&changes->subscriptions) && (changes->left == 0 || is_over))
                        start_watch(observer);
                return;
        }
        if (may_throttle(changes)) {
                throttle_watch(changes);
                return;
        }
        LIST_FOREACH(subscription, &changes->subscriptions, link)
                if (subscription->is_new)
                        begin_subscription(changes, subscription);
}

struct cluster_subscription *cluster_subscribe(struct cluster *cluster, uint64_t after, cluster_change_handler handler,
                                               void (*skipped)(uint64_t changes, void *context), void *context)
{
        struct observer *observer = cluster_get_context(cluster);
        struct changes *changes = &observer->changes;
        struct cluster_subscription *subscription;

        subscription = alloc_zeroed(1, sizeof(*subscription));
        *subscription = (struct cluster_subscription){ .changes = changes,
                                                       .handler = handler,
                                                       .skipped = skipped,
                                                       .context = context,
                                                       .is_new = true,
                                                       .after = after };
        LIST_INSERT_HEAD(&changes->subscriptions, subscription, link);
        cluster_wake(cluster);
        return subscription;
}

struct cluster_subscription *cluster_unsubscribe(struct cluster_subscription *subscription)
{
        struct changes *changes;

        if (!subscription)
                return NULL;
        changes = subscription->changes;
        LIST_REMOVE(subscription, link);
        free(subscription);
        if (LIST_EMPTY(&changes->subscriptions))
                stop_watch(changes);
        return NULL;
}

void changes_stop(struct changes *changes)
{
        struct cluster_subscription *subscription, *next;

        for (subscription = LIST_FIRST(&changes->subscriptions); subscription; subscription = next) {
                next = LIST_NEXT(subscription, link);
                (void)cluster_unsubscribe(subscription);
        }
}

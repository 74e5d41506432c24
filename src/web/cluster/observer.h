/* observer.h - the view and the changes of a cluster. */
#pragma once

#include <sys/queue.h>

#include "base/bytes.h"
#include "web/cluster/cluster.h"
#include "web/limits.h"

/* One reading, and its result. */
struct view {
        struct cluster *cluster;
        enum view_kind kind;
        struct cluster_call *call; /* NULL: no reading is in progress */
        uint64_t fresh_until_ms;
        LIST_HEAD(, cluster_look) waiters;
        struct dlock_answer *status;
        struct members *members;
        struct bytes jobs;
        char after[DLOCK_NAME_MAX + 1]; /* the last job that was read */
        struct problems *problems;
        struct services *services;
};

/* The watch that all subscriptions share, and its last changes. */
struct changes {
        struct dlock_watch *watch;
        bool awaits_index;   /* it has asked the node for the present index */
        uint64_t kept_after; /* "kept" has all changes after this index */
        struct dlock_change *kept[WEB_CHANGES_KEPT];
        uint64_t count; /* ever kept: the next one goes to kept[count % WEB_CHANGES_KEPT] */
        uint64_t second_ends_ms, taken_in_second;
        uint64_t throttled_at; /* the last index that the watch saw before it was throttled; 0: it is not */
        LIST_HEAD(, cluster_subscription) subscriptions;
};

/* The context of the cluster. */
struct observer {
        struct cluster *cluster;
        struct view views[VIEW_KINDS];
        struct changes changes;
};

/* view.c: calls the handlers of all looks, unless a reading is in progress. */
void view_deliver(struct view *view, const struct dlock_answer *last_answer);
void view_clear(struct view *view);

/* changes.c: takes what the watch reports. Call it after each dlock_process of the reader. */
void changes_take(struct observer *observer);
/* Milliseconds until changes_take has to be called in any case; -1: never. */
int changes_get_timeout(const struct changes *changes);
void changes_stop(struct changes *changes);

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

/* The context of the cluster. */
struct observer {
        struct cluster *cluster;
        struct view views[VIEW_KINDS];
        struct changes *changes;
};

/* view.c: calls the handlers of all looks, unless a reading is in progress. */
void view_deliver(struct view *view, const struct dlock_answer *last_answer);
void view_clear(struct view *view);

/* cluster.h - adds a view of the cluster and its changes to gateway/cluster.h. The rules for handlers are the same. */
#pragma once

#include "gateway/cluster.h"

struct cluster_look;
struct cluster_subscription;
struct members;

/* What the cluster looked like at most a second ago. Valid until the handler returns. */
struct cluster_view {
        const struct dlock_answer *status; /* of DLOCK_OP_STATUS: look at its outcome first */
        const struct members *members;     /* &members_none if the node did not give its status */
};

typedef void (*cluster_view_handler)(const struct cluster_view *view, void *context);

/* Calls the handler with the view. All who ask within a second share one question to the node. 0, or as
 * cluster_ask fails. */
int cluster_look(struct cluster *cluster, cluster_view_handler handler, void *context, struct cluster_look **ret_look);
/* For a look whose handler was not called yet: it will not be called. Accepts NULL. */
void cluster_forget_look(struct cluster_look *look);

/* Called for each change of a lock. DLOCK_CHANGE_ANEW names no lock: read the list of locks now, because earlier
 * changes are not reported. */
typedef void (*cluster_change_handler)(const struct dlock_change *change, void *context);

/* All subscriptions share one watch. after: continue after this change, by its field "after". If that is not possible,
 * or with 0, the first change is DLOCK_CHANGE_ANEW: the subscription begins there, and does not report the locks that
 * are held already. Never NULL: the number of streams limits subscriptions. skipped: there may be more than
 * WEB_CHANGES_PER_SECOND, and then about so many were left out; NULL: it wants all. */
struct cluster_subscription *cluster_subscribe(struct cluster *cluster, uint64_t after, cluster_change_handler handler,
                                               void (*skipped)(uint64_t changes, void *context), void *context);
/* Accepts NULL; returns NULL. Do not call it from a handler of a change. */
struct cluster_subscription *cluster_unsubscribe(struct cluster_subscription *subscription);

/* Identifies this host in client ids. */
uint32_t cluster_machine(void);

/* --- for main.c --- */

/* As cluster_new and cluster_free, for a cluster with a view and changes. */
int cluster_new_observed(struct cluster **ret_cluster, struct loop *loop, char *error, size_t error_size);
struct cluster *cluster_free_observed(struct cluster *cluster);

/* cluster.h - asks the cluster for everybody who asks this program.
 *
 * Few connections to the nodes, with few requests in flight, serve any number of clients. All functions return at once,
 * and all handlers are called from the event loop, never before the function that names them has returned. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dlock.h"

struct cluster;
struct cluster_call;
struct cluster_subscription;
struct loop;
struct members;

/* answer is valid until the handler returns. It is never NULL. */
typedef void (*cluster_handler)(const struct dlock_answer *answer, void *context);

/* Submits a request, whose texts are copied. client: the client id that changes a lock; NULL for questions. ret_call
 * may be NULL. Returns 0; -EAGAIN: too many requests are in flight: answer with 503; or what dlock_submit returned. */
int cluster_ask(struct cluster *cluster, const char *client, const struct dlock_request *request,
                cluster_handler handler, void *context, struct cluster_call **ret_call);
/* For a call whose handler was not called yet: it will not be called. A wait for a lock ends. Accepts NULL; returns
 * NULL. */
struct cluster_call *cluster_forget(struct cluster_call *call);
/* Ends the wait of a call for a lock. Its handler is still called, because the lock may have been granted meanwhile. */
void cluster_end_wait(struct cluster_call *call);

/* Undoes a request for a lock that nobody was told about, so that its client does not hold the lock. token: of the
 * grant, which is released. 0: this is called from the handler of the answer; if that is "unknown", the request is
 * cancelled. Both are tried until the cluster is certain. Each attempt that fails calls the handler with false. The
 * last call, with true, may come before this function returns. locks ends with NULL. */
typedef void (*cluster_undo_handler)(bool is_undone, void *context);
void cluster_undo(struct cluster *cluster, const char *client, const char *const locks[], uint64_t token,
                  cluster_undo_handler handler, void *context);

/* What the cluster looked like at most a second ago. Valid until the handler returns. */
struct cluster_view {
        const struct dlock_answer *status; /* of DLOCK_OP_STATUS: look at its outcome first */
        const struct members *members;     /* &members_none if the node did not give its status */
};

typedef void (*cluster_view_handler)(const struct cluster_view *view, void *context);

/* Calls the handler with the view. All who ask within a second share one question to the node. ret_call: as for
 * cluster_ask; forget it the same way. */
int cluster_look(struct cluster *cluster, cluster_view_handler handler, void *context, struct cluster_call **ret_call);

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

/* --- for main.c --- */

/* client: the client id of questions. 0; or -errno with one line for people in error. */
int cluster_new(struct cluster **ret_cluster, struct loop *loop, const char *client, char *error, size_t error_size);
/* Some calls have no answer yet, or something is to be undone. */
bool cluster_is_asked(const struct cluster *cluster);
/* No handler is called any more. Accepts NULL; returns NULL. */
struct cluster *cluster_free(struct cluster *cluster);

/* cluster.h - sends requests to the cluster for a gateway, which is a program that locks for its own clients.
 *
 * A "call" is a request that waits for its answer. At most two connections to the nodes serve all clients. All
 * functions return at once. A handler is called later from the event loop, never from the function that it was passed
 * to. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dlock.h"

struct cluster;
struct cluster_call;
struct loop;

/* answer is valid until the handler returns. It is never NULL. */
typedef void (*cluster_handler)(const struct dlock_answer *answer, void *context);

/* Submits a request, whose texts are copied. client: the client id that changes a lock; NULL: that of the settings.
 * ret_call may be NULL. Returns 0; -EAGAIN: too many requests are in flight; or what dlock_submit returned. */
int cluster_ask(struct cluster *cluster, const char *client, const struct dlock_request *request,
                cluster_handler handler, void *context, struct cluster_call **ret_call);
/* Drops the handler of an open call, and ends its wait for a lock. Accepts NULL; returns NULL. */
struct cluster_call *cluster_forget(struct cluster_call *call);
/* Ends the wait of a call for a lock. Its handler is still called, because the lock may have been granted meanwhile. */
void cluster_end_wait(struct cluster_call *call);

#define CLUSTER_NO_TOKEN 0

/* A client may leave before it learns that it has got a lock. This function makes sure that the lock does not stay
 * held. If the request was granted, pass its token, and the locks are released. Otherwise pass CLUSTER_NO_TOKEN, from
 * within the handler of the answer. If that answer is "unknown", the request is cancelled.
 *
 * Both are repeated until the outcome is certain. Each attempt that fails calls the handler with false. The last call,
 * with true, may come before this function returns. The array "locks" ends with NULL. */
typedef void (*cluster_undo_handler)(bool is_undone, void *context);
void cluster_undo(struct cluster *cluster, const char *client, const char *const locks[], uint64_t token,
                  cluster_undo_handler handler, void *context);

/* True while a request of the user with this client id is still to be undone. */
bool cluster_has_undos(const struct cluster *cluster, const char *client);

/* --- for the program --- */

struct cluster_settings {
        const char *client;                 /* the program's own client id */
        size_t calls_max, calls_of_one_max; /* open requests with other client ids: all, and those of one user */
        size_t undos_of_one_max;            /* with so many to undo, a user acquires no more locks */
        bool (*is_same_user)(const char *client, const char *other); /* NULL: all client ids are of one user */
        /* Called after each dlock_process of the handle for reads. Returns the milliseconds until it has to be called
         * in any case, or -1. It may be NULL. */
        int (*observe)(void *context);
        void *context;
};

/* Returns 0 or -errno. It logs what is wrong with the settings of the library. */
int cluster_new(struct cluster **ret_cluster, struct loop *loop, const struct cluster_settings *settings);
/* No handler is called any more. Accepts NULL; returns NULL. */
struct cluster *cluster_free(struct cluster *cluster);
void *cluster_get_context(const struct cluster *cluster);
/* The handle that sends reads. */
struct dlock *cluster_get_reader(const struct cluster *cluster);
/* Lets the handle of reads work, and calls observe, at the end of this round of the loop. */
void cluster_wake(struct cluster *cluster);
/* Prepares the exit: ends the event loop when no call or undo is open any more, or after five seconds. */
void cluster_settle(struct cluster *cluster);

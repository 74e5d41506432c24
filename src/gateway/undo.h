/* undo.h - frees the locks that a gateway has asked for, if its client will never learn of the grant.
 *
 * A "preempt" is the request that acquires locks. A gateway must take one back in three cases:
 *
 * - It was granted, but the client has left. The locks are released by their "token", the number of the grant.
 * - It has ended as "unknown", so it may still be granted. It is cancelled. If the grant was faster, the answer to the
 *   cancel has the token, and the locks are released. Either way they are not held afterwards (SAFETY.md A5).
 * - Its wait has ended, but the cluster has not confirmed that. The locks are released by the id of the waiter. That
 *   takes the waiter out of the queue, or frees what it has got meanwhile (ADD-ONS.md Z17).
 *
 * Gateways use this through cluster_undo(). */
#pragma once

#include "gateway/channel.h"

/* The undos in progress. A zeroed list is empty. */
LIST_HEAD(undo_list, undo);

/* The preempt to take back. */
struct undo_preempt {
        struct cluster *cluster;
        struct channel *channel;  /* the connection that has sent it */
        const char *client;       /* its client id, or NULL for the gateway's own */
        const char *const *locks; /* at least one name, and then NULL */
        uint64_t token;           /* CLUSTER_NO_TOKEN unless it is known to be granted */
};

/* Starts an undo, which copies the texts and frees itself. Without a token, call it from the handler of the preempt's
 * answer. The handler gets false after each attempt without a certain outcome, and true at the end. The end may come
 * before this function returns. */
void undo_start(struct undo_list *undos, struct loop *loop, const struct undo_preempt *preempt,
                cluster_undo_handler handler, void *context);

/* Counts the undos whose client id belongs to the same user as "client". */
size_t undo_count_of_user(const struct undo_list *undos, const char *client,
                          bool (*is_same_user)(const char *client, const char *other));

/* Drops all undos, without calling their handlers. Their channels must deliver no more answers. */
void undo_free_all(struct undo_list *undos);

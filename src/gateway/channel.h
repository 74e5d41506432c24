/* channel.h - runs one handle of libdlock in the event loop of a gateway, and passes each answer to its handler.
 *
 * A "channel" is such a handle, which has one connection to a node, together with its open calls. A "call" is a request
 * that waits for its answer. The channel owns its calls, and frees each one when its handler has returned.
 *
 * To send a request, submit it to channel->dlock, which only queues it, and pass its id to channel_add_call(). */
#pragma once

#include <sys/queue.h>

#include "gateway/cluster.h"
#include "net/loop.h"

/* Only channel.c changes these two structs. */
struct cluster_call {
        TAILQ_ENTRY(cluster_call) link;
        struct channel *channel;
        uint64_t id;             /* that the library has given the request */
        cluster_handler handler; /* NULL after cluster_forget() */
        void *context;
        char client[DLOCK_CLIENT_MAX + 1]; /* the client id of the request, or "" for the gateway's own */
};

struct channel {
        struct dlock *dlock;
        TAILQ_HEAD(, cluster_call) calls; /* the oldest first, because its answer usually comes first */
        size_t call_count;

        struct loop_source *io;    /* fires when the connection has an event */
        struct loop_source *turn;  /* fires after channel_wake() */
        struct loop_source *timer; /* fires when the library or the observer has something to do */

        int (*observe)(void *context);
        void *observe_context;
};

/* Sets up a zeroed channel with the gateway's own client id. It connects at its first request. Returns 0 or -errno, and
 * logs what is wrong with the settings of the library. Call channel_done() after a failure too. */
int channel_init(struct channel *channel, struct loop *loop, const char *client);

/* Frees the open calls, without calling their handlers. Accepts a zeroed channel. */
void channel_done(struct channel *channel);

/* Lets "observe" run each time that the channel has delivered its answers. It returns the milliseconds until it must
 * run in any case, or -1. It may be NULL. */
void channel_set_observer(struct channel *channel, int (*observe)(void *context), void *context);

/* Remembers the handler of a request that was just submitted, and lets the event loop send the request. "client" is
 * its client id, or NULL. The returned call is valid until its handler returns. */
struct cluster_call *channel_add_call(struct channel *channel, uint64_t id, const char *client, cluster_handler handler,
                                      void *context);

/* Lets the channel work at the end of this iteration of the event loop. */
void channel_wake(struct channel *channel);

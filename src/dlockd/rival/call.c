/* call.c - a short connection that asks another node for its cluster and key (call.h).
 *
 * A "hub" (peer/hub.h) manages connections between nodes. Each struct call has a hub of its own. It dials in the same
 * way as a node that wants to join, so the functions of the hub have "join" in their names. But a call ends after the
 * two hellos, and sends no request to join. */
#include "dlockd/rival/call.h"

#include <stdio.h>

#include "base/os/random.h"

/* The time limit for the whole exchange. The hub has its own limit for a connection, but none for the lookup of a host
 * name. */
#define CALL_MS 5000

/* The hub calls this with the other node's hello. It returns the reason to refuse that hello, or NULL to accept it.
 *
 * If our own hello named a cluster and a node id, the other node may take us for a fellow member. Its hello is refused
 * in that case, so that this short connection does not become a permanent link. */
static const char *judge_answer(void *context, _unused_ const struct peer_hello *hello,
                                _unused_ const struct link_proof *proof)
{
        return ((struct call *)context)->only_tells ? "this was only a call" : NULL;
}

static void on_down(void *context, _unused_ const char *reason)
{
        ((struct call *)context)->has_result = true;
}

static void on_up(void *context, const struct peer_hello *welcome, _unused_ const char *local_host,
                  const struct link_proof *proof)
{
        struct call *call = context;

        call->cluster = welcome->cluster;
        call->key = proof->key;
        call->has_result = true;
}

static void ignore_message(_unused_ void *context, _unused_ const void *data, _unused_ size_t size)
{
}

void call_start(struct call *call, const struct caller *caller, const char *address, uint64_t now)
{
        const struct peer_handler handler = { .context = call,
                                              .judge = judge_answer,
                                              .join_up = on_up,
                                              .join_message = ignore_message,
                                              .join_down = on_down };
        /* An incarnation is the id of a node's database. This connection belongs to no database, so it uses a random
         * one. */
        struct peer_hello self = { .cluster = caller->cluster,
                                   .node = caller->node,
                                   .incarnation = id128_random(),
                                   .level = RAFT_FEATURE_LEVEL };

        (void)snprintf(self.name, sizeof(self.name), "%s", caller->name);
        *call = (struct call){ .hub = call->hub, .only_tells = caller->node != 0, .started_at = now };
        if (!call->hub &&
            peer_hub_new(caller->loop, &handler, &self, caller->key, &(struct listen_sockets){ 0 }, &call->hub) < 0)
                return;
        call->is_open = true;
        peer_hub_set_self(call->hub, &self);
        peer_hub_tick(call->hub, now);
        peer_hub_join(call->hub, address, &(struct peer_pin){ .always_encrypts = true });
}

bool call_tick(struct call *call, uint64_t now)
{
        if (!call->is_open)
                return false;
        peer_hub_tick(call->hub, now);
        peer_hub_flush(call->hub);
        if (!call->has_result && now < call->started_at + CALL_MS)
                return false;
        /* Without an address, this closes the connection. The hub is kept for the next call_start. */
        peer_hub_join(call->hub, NULL, NULL);
        call->is_open = false;
        return true;
}

enum call_state call_get_state(const struct call *call)
{
        if (!call->is_open)
                return CALL_IDLE;
        return call->only_tells ? CALL_TELLING : CALL_ASKING;
}

void call_done(struct call *call)
{
        call->hub = peer_hub_free(call->hub);
}

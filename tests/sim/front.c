/* front.c - a node's end of the connections of programs. It does what dlockd does with a request, without limits and
 * users. The answers are written by the code of dlockd. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "dlockd/clients/outcome.h"
#include "dlockd/clients/page.h"
#include "dlockd/clients/watch.h"
#include "program.h"
#include "proof.h"

/* As in dlockd: a watch waits so long for a node that is behind its client. */
#define BEHIND_MS 3000

/* A request that is not answered yet. */
struct pending {
        struct watcher watcher; /* first, so that one is found by the other */
        LIST_ENTRY(pending) link;
        struct sim_socket *socket;
        struct wire_request request;
        uint64_t number, deadline;
        uint64_t asked_at; /* virtual time */
        bool is_parked;
};

struct front {
        struct daemon daemon;
        struct watch_table *watches;
        struct fair_lane lane;
        LIST_HEAD(, pending) pendings;
};

static void forget(struct pending *pending)
{
        LIST_REMOVE(pending, link);
        free(pending);
}

static struct bytes *out_of(struct sim_socket *socket)
{
        static struct bytes lost;

        bytes_clear(&lost);
        return socket->down.is_closed ? &lost : &socket->down.sent;
}

static void answered(struct pending *pending)
{
        socket_flush(pending->socket->program->sim, pending->socket);
        forget(pending);
}

static bool has_room(struct watcher *watcher)
{
        (void)watcher;
        return true;
}

static struct bytes *out_of_watcher(struct watcher *watcher)
{
        return out_of(((struct pending *)watcher)->socket);
}

static void watcher_answered(struct watcher *watcher)
{
        answered((struct pending *)watcher);
}

static struct front *front_of(struct sim *sim, const struct sim_node *node)
{
        static const struct watch_owner owner = { has_room, out_of_watcher, watcher_answered };
        struct front **front = &sim->programs->fronts[node->number];

        system_enter(sim, NULL);
        if (!*front) {
                *front = alloc_zeroed(1, sizeof(**front));
                (*front)->daemon.replica = node->replica;
                (*front)->watches = watch_table_new(&(*front)->daemon, &owner);
        }
        (*front)->daemon.now = node_clock(sim, node);
        return *front;
}

/* --- requests --- */

static uint64_t connection_of(const struct sim_socket *socket)
{
        return socket->number + 1;
}

static struct principal user_of(const struct pending *pending)
{
        unsigned number = pending->socket->program->number;
        struct principal principal;
        char user[32];

        (void)snprintf(user, sizeof(user), "uid:1000@c%u.0000000%u", number, number);
        (void)principal_set(&principal, user, strlen(user));
        return principal;
}

static void ask_change(const struct pending *pending, const struct replica_origin *origin, enum lock_change_kind kind)
{
        struct lock_request request = { .kind = kind, .fields = pending->request.fields };

        request.principal = user_of(pending);
        replica_request(pending->socket->node->replica, origin, &request, pending->deadline);
}

static void handle_request(struct sim *sim, struct sim_socket *socket, const struct wire_request *request)
{
        static const enum lock_change_kind kinds[WIRE_WELCOME] = {
                [WIRE_PREEMPT] = LOCK_CHANGE_PREEMPT,
                [WIRE_RELEASE] = LOCK_CHANGE_RELEASE,
                [WIRE_RENEW] = LOCK_RENEW,
                [WIRE_CANCEL] = LOCK_CHANGE_CANCEL,
                [WIRE_OPEN] = LOCK_CHANGE_OPEN,
                [WIRE_CLOSE] = LOCK_CHANGE_CLOSE,
                [WIRE_KEEP] = LOCK_CHANGE_KEEP,
                [WIRE_BREAK] = LOCK_CHANGE_BREAK,
                [WIRE_BEGIN] = LOCK_CHANGE_BEGIN,
                [WIRE_SET_STATE] = LOCK_CHANGE_STATE,
        };
        struct pending *pending = alloc_zeroed(1, sizeof(*pending));
        struct replica_origin origin = { .connection = connection_of(socket), .tag = ++sim->connection_next };
        struct front *front = front_of(sim, socket->node);
        struct replica *replica = front->daemon.replica;
        uint64_t now = front->daemon.now;

        *pending = (struct pending){
                .socket = socket, .request = *request, .number = origin.tag, .deadline = now + request->deadline_ms
        };
        pending->asked_at = sim->now;
        LIST_INSERT_HEAD(&front->pendings, pending, link);
        if (kinds[request->type] != 0) {
                ask_change(pending, &origin, kinds[request->type]);
        } else if (request->type == WIRE_AWAIT) {
                replica_await(replica, &origin, &request->name, request->token, pending->deadline);
        } else if (request->type == WIRE_WATCH) {
                replica_read(replica, &origin, request->after_index, false, MIN(pending->deadline, now + BEHIND_MS));
        } else if (request->type == WIRE_STATUS) {
                wire_write_state(out_of(socket), &(struct wire_state){ .tag = request->tag, .role = "follower" });
                answered(pending);
        } else {
                replica_read(replica, &origin, request->min_index, request->consistent, pending->deadline);
        }
        node_want_turn(sim, socket->node);
}

static void take_frame(struct sim *sim, struct sim_socket *socket, const struct wire_frame *frame)
{
        struct wire_welcome welcome = { .version = WIRE_VERSION_MAX, .node = "node" };
        struct wire_request request;
        struct wire_hello hello;

        if (socket->is_greeted ? !wire_read_request(frame, &request) : !wire_read_hello(frame, &hello))
                sim_fail(sim, "program %u sends a malformed frame", socket->program->number);
        if (socket->is_greeted) {
                handle_request(sim, socket, &request);
                return;
        }
        socket->is_greeted = true;
        welcome.cluster = replica_cluster(socket->node->replica);
        welcome.client = hello.client;
        wire_write_welcome(out_of(socket), &welcome);
        socket_flush(sim, socket);
}

void front_read(struct sim *sim, struct sim_socket *socket)
{
        struct bytes *in = &socket->up.arrived;
        struct wire_frame frame;

        while (in->size > 0 && wire_frame_parse(in->data, in->size, SIZE_MAX, &frame) == WIRE_FRAME_READY) {
                take_frame(sim, socket, &frame);
                bytes_drop(in, frame.total);
        }
}

void front_close(struct sim *sim, struct sim_socket *socket)
{
        struct front *front = front_of(sim, socket->node);
        struct pending *next;

        for (struct pending *pending = LIST_FIRST(&front->pendings); pending; pending = next) {
                next = LIST_NEXT(pending, link);
                if (pending->socket == socket && pending->is_parked)
                        watch_remove(front->watches, &pending->watcher);
                if (pending->socket == socket)
                        forget(pending);
        }
        replica_forget(socket->node->replica, connection_of(socket));
        socket_end(sim, socket);
}

/* --- answers --- */

void front_answer(struct sim *sim, const struct sim_node *node, const struct replica_answer *answer)
{
        struct front *front = front_of(sim, node);
        const struct wire_request *request;
        struct pending *pending;
        struct wire_result result;

        LIST_FOREACH(pending, &front->pendings, link)
                if (pending->number == answer->origin.tag)
                        break;
        if (!pending)
                return;
        request = &pending->request;
        sim_trace(sim, "node %u answers a request of type %u on connection %u: %s", node->number + 1, request->type,
                  pending->socket->number, client_outcomes[answer->outcome]);
        if (answer->outcome == LOCK_YES && request->type == WIRE_RENEW)
                proof_watch_answer(sim, "a renewal", pending->asked_at);
        if (answer->outcome == LOCK_YES && request->consistent)
                proof_watch_answer(sim, "a consistent read", pending->asked_at);
        if (answer->kind == REPLICA_ANSWER_CHANGE) {
                outcome_of_change(&front->daemon, request->type, answer, &result);
                result.tag = request->tag;
                wire_write_result(out_of(pending->socket), &result);
        } else if (request->type == WIRE_CHECK) {
                const struct principal user = user_of(pending);

                page_write_check(&front->daemon, out_of(pending->socket), request, &user, answer->outcome == LOCK_YES);
        } else if (request->type != WIRE_WATCH) {
                page_write_read(&front->daemon, out_of(pending->socket), request, answer->outcome == LOCK_YES);
        } else if (answer->outcome != LOCK_YES) {
                watch_refuse(&front->daemon, out_of(pending->socket), request->tag, WIRE_UNKNOWN, 0, "it is behind");
        } else {
                pending->is_parked = true;
                watch_add(front->watches, &front->lane, &pending->watcher, request, pending->deadline);
                return;
        }
        answered(pending);
}

void front_turn(struct sim *sim, struct sim_node *node)
{
        if (watch_turn(front_of(sim, node)->watches))
                node_want_turn(sim, node);
}

void front_stop(struct sim *sim, const struct sim_node *node)
{
        struct front **front = &sim->programs->fronts[node->number];

        for (size_t i = 0; i < sim->programs->socket_count; i++)
                if (sim->programs->sockets[i]->node == node && sim->programs->sockets[i]->life != 0)
                        front_close(sim, sim->programs->sockets[i]);
        if (*front)
                watch_table_free((*front)->watches);
        free(*front);
        *front = NULL;
}

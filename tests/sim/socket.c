/* socket.c - connections from programs to nodes. Bytes arrive in order and in pieces. During the faults a connection
 * can stall or break after any byte, and each end notices that in its own time. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "base/alloc.h"
#include "libdlock/system.h"
#include "program.h"

enum step { STEP_UP, STEP_DOWN, STEP_ACCEPT };

static void plan(struct sim *sim, const struct sim_socket *socket, enum step step, uint64_t after)
{
        uint64_t at = MAX(sim->now, socket->stalled_until) + after + sim_between(sim, 20, 2 * MS);

        sim_at(sim, at, EVENT_SOCKET, 0, step, socket->number, NULL);
}

static void move(struct sim *sim, struct sim_socket *socket, enum step step)
{
        struct flow *flow = step == STEP_UP ? &socket->up : &socket->down;

        if (flow->is_moving || flow->has_ended || (flow->sent.size == 0 && !flow->is_closed))
                return;
        flow->is_moving = true;
        plan(sim, socket, step, 0);
}

static void maybe_stall(struct sim *sim, struct sim_socket *socket, unsigned per_1000)
{
        if (sim->faults && sim_chance(sim, per_1000))
                socket->stalled_until = sim->now + sim_between(sim, 50, sim_chance(sim, 300) ? 8000 : 800) * MS;
}

void socket_flush(struct sim *sim, struct sim_socket *socket)
{
        move(sim, socket, STEP_DOWN);
}

void socket_end(struct sim *sim, struct sim_socket *socket)
{
        socket->life = 0;
        socket->down.is_closed = true;
        maybe_stall(sim, socket, 300);
        move(sim, socket, STEP_DOWN);
}

/* --- on the way --- */

static void tell_program(const struct sim *sim, const struct sim_socket *socket, uint32_t event)
{
        if (socket->events & event)
                program_wake(socket->program, sim->now);
}

static void accept_socket(struct sim *sim, struct sim_socket *socket)
{
        const struct sim_node *node = socket->node;
        bool listens = node->replica && !node->witness && !node->guest;

        socket->connecting = listens ? 0 : -ECONNREFUSED;
        socket->life = listens ? node->life : 0;
        tell_program(sim, socket, EPOLLOUT);
}

/* What is on its way down is lost. What is on its way up may still arrive, long after the program has gone on. */
static void break_socket(struct sim *sim, struct sim_socket *socket)
{
        sim_trace(sim, "program %u: connection %u breaks", socket->program->number, socket->number);
        bytes_clear(&socket->down.sent);
        if (sim_chance(sim, 500))
                socket->up.sent.size = (size_t)sim_random(sim, socket->up.sent.size + 1);
        socket->up.is_closed = socket->down.is_closed = true;
        move(sim, socket, STEP_DOWN);
        maybe_stall(sim, socket, 500);
        move(sim, socket, STEP_UP);
}

static void carry(struct sim *sim, struct flow *flow)
{
        size_t size = sim_chance(sim, 200) ? (size_t)sim_random(sim, flow->sent.size + 1) : flow->sent.size;

        if (size > 0) {
                bytes_put(&flow->arrived, flow->sent.data, size);
                bytes_drop(&flow->sent, size);
        }
        flow->is_moving = false;
        flow->has_ended = flow->is_closed && flow->sent.size == 0;
}

void socket_event(struct sim *sim, const struct sim_event *event)
{
        struct sim_socket *socket = sim->programs->sockets[event->life];
        enum step step = event->other;

        if (step != STEP_DOWN && socket->node->paused_until > sim->now) {
                plan(sim, socket, step, socket->node->paused_until - sim->now);
                return;
        }
        if (step == STEP_ACCEPT) {
                accept_socket(sim, socket);
                return;
        }
        carry(sim, step == STEP_UP ? &socket->up : &socket->down);
        if (step == STEP_DOWN)
                tell_program(sim, socket, EPOLLIN);
        if (step == STEP_UP && socket->life != 0)
                front_read(sim, socket);
        if (step == STEP_UP && socket->life != 0 && socket->up.has_ended && sim_chance(sim, 700))
                front_close(sim, socket);
        if (sim->faults && !socket->up.is_closed && sim_chance(sim, 15))
                break_socket(sim, socket);
        maybe_stall(sim, socket, 5);
        move(sim, socket, step);
}

void sockets_free(struct programs *programs)
{
        for (size_t i = 0; i < programs->socket_count; i++) {
                struct sim_socket *socket = programs->sockets[i];

                bytes_done(&socket->up.sent);
                bytes_done(&socket->up.arrived);
                bytes_done(&socket->down.sent);
                bytes_done(&socket->down.arrived);
                free(socket);
        }
        free(programs->sockets);
}

/* --- for the library --- */

static struct sim_socket *find(int fd)
{
        return system_program()->sim->programs->sockets[fd];
}

int socket_connect(const struct sockaddr *address, socklen_t size, int *ret_fd)
{
        struct sim_socket *socket = alloc_zeroed(1, sizeof(*socket));
        struct sim *sim = system_program()->sim;
        struct programs *programs = sim->programs;

        (void)size;
        *socket = (struct sim_socket){ .number = (unsigned)programs->socket_count++,
                                       .program = system_program(),
                                       .node = system_node_at(sim, address),
                                       .connecting = 1 };
        programs->sockets = alloc_resized(programs->sockets, programs->socket_count, sizeof(struct sim_socket *));
        programs->sockets[socket->number] = socket;
        sim_trace(sim, "program %u: connection %u to node %u", socket->program->number, socket->number,
                  socket->node->number + 1);
        maybe_stall(sim, socket, socket->node->replica ? 30 : 400);
        plan(sim, socket, STEP_ACCEPT, 0);
        *ret_fd = (int)socket->number;
        return 1;
}

int socket_connected(int fd)
{
        return find(fd)->connecting;
}

int socket_watch(int epoll, int fd, uint32_t before, uint32_t events)
{
        (void)epoll;
        (void)before;
        find(fd)->events = events;
        return 0;
}

ssize_t socket_receive(int fd, void *data, size_t size)
{
        struct flow *flow = &find(fd)->down;

        if (flow->arrived.size == 0)
                return flow->has_ended ? 0 : -EAGAIN;
        size = MIN(size, flow->arrived.size);
        (void)memcpy(data, flow->arrived.data, size);
        bytes_drop(&flow->arrived, size);
        if (flow->has_ended)
                tell_program(system_program()->sim, find(fd), EPOLLIN);
        return (ssize_t)size;
}

ssize_t socket_send(int fd, const void *data, size_t size, bool introduces)
{
        struct sim_socket *socket = find(fd);
        struct sim *sim = socket->program->sim;

        (void)introduces;
        if (socket->down.has_ended)
                return -EPIPE;
        if (sim_chance(sim, 30))
                size = (size_t)sim_between(sim, 1, size);
        if (!socket->up.is_closed)
                bytes_put(&socket->up.sent, data, size);
        move(sim, socket, STEP_UP);
        return (ssize_t)size;
}

void socket_close(int fd)
{
        struct sim_socket *socket = find(fd);

        socket->events = 0;
        socket->up.is_closed = true;
        move(socket->program->sim, socket, STEP_UP);
}

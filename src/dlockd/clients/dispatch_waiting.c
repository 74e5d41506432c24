/* dispatch_waiting.c - moves requests between their states, and keeps the counts in step. */
#include "dlockd/clients/dispatch_waiting.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "dlockd/clients/connection_internal.h"

/* Returns the most rows that the answer to a LIST or HISTORY request may have. Returns 0 for other requests, and if
 * request is NULL. */
static size_t count_rows(const struct wire_request *request)
{
        return request && (request->type == WIRE_LIST || request->type == WIRE_HISTORY) ? request->limit : 0;
}

struct waiting *dispatch_add_waiting(struct connection *connection, const struct wire_request *request)
{
        struct waiting *waiting = spares_take(&connection->table->spare_waiting, sizeof(*waiting));

        waiting->connection = connection;
        waiting->tag = request->tag;
        waiting->type = request->type;
        waiting->state = WAITING_ACTIVE;
        TAILQ_INSERT_TAIL(&connection->waiting, waiting, link);
        connection->table->waiting_count++;
        connection->user->waiting_count++;
        connection->waiting_count++;
        if (waiting->type == WIRE_WATCH) {
                connection->table->watches++;
                connection->user->watches++;
                connection->watches++;
        }
        return waiting;
}

struct waiting *dispatch_add_read(struct connection *connection, const struct wire_request *request)
{
        struct waiting *waiting = dispatch_add_waiting(connection, request);

        waiting->request = alloc_zeroed(1, sizeof(*request));
        *waiting->request = *request;
        connection->waiting_rows += count_rows(request);
        return waiting;
}

/* Takes the request out of the counts or the table that belong to its present state. */
static void leave_state(struct waiting *waiting)
{
        struct connection *connection = waiting->connection;

        switch (waiting->state) {
        case WAITING_ACTIVE:
                connection->table->waiting_count--;
                connection->user->waiting_count--;
                connection->waiting_count--;
                break;
        case WAITING_AWAITS:
                connection->table->awaits--;
                connection->user->awaits--;
                connection->awaits--;
                break;
        case WAITING_WATCHES:
                watch_remove(connection->table->watch, &waiting->watcher);
                break;
        case WAITING_HAS_WATCHED:
                break;
        }
}

void dispatch_forget(struct connection *connection, struct waiting *waiting)
{
        if (waiting->is_in_pages)
                dispatch_leave_pages(connection, waiting);
        leave_state(waiting);
        name_desk_unpark(waiting);
        TAILQ_REMOVE(&connection->waiting, waiting, link);
        if (waiting->type == WIRE_WATCH) {
                connection->table->watches--;
                connection->user->watches--;
                connection->watches--;
        }
        connection->waiting_rows -= count_rows(waiting->request);
        free(waiting->request);
        free(waiting->preempt);
        free(waiting->code);
        spares_put(&connection->table->spare_waiting, waiting);
}

/* --- awaits --- */

bool dispatch_count_await(struct waiting *waiting)
{
        struct connection *connection = waiting->connection;

        if (connection->awaits == LIMIT_CONNECTION_AWAITS || connection->table->awaits == LIMIT_AWAITS)
                return false;
        if (share_is_over_half(connection, connection->user->awaits + 1, LIMIT_AWAITS))
                return false;
        leave_state(waiting);
        waiting->state = WAITING_AWAITS;
        connection->table->awaits++;
        connection->user->awaits++;
        connection->awaits++;
        return true;
}

/* --- watches --- */

void dispatch_park_watch(struct waiting *waiting)
{
        struct connection *connection = waiting->connection;

        leave_state(waiting);
        waiting->state = WAITING_WATCHES;
        watch_add(connection->table->watch, &connection->user->watchers, &waiting->watcher, waiting->request,
                  waiting->deadline);
        /* The connection may have been paused because of too many waiting requests. Mark it as dirty, so that flow.c
         * checks whether it may take the next request now. */
        if (connection->backlog)
                (void)connection_out(connection);
}

static struct waiting *waiting_of(struct watcher *watcher)
{
        return (struct waiting *)(void *)((char *)watcher - offsetof(struct waiting, watcher));
}

/* Returns true if watch.c may write the answer to this watch now. If the client has too many unread answers, it returns
 * false, and puts the watch into the queue of long answers (dispatch_pages.c). That queue resumes the watch when the
 * client has read more. */
static bool admit_or_queue_watch(struct watcher *watcher)
{
        struct waiting *waiting = waiting_of(watcher);

        if (unread_has_capacity(waiting->connection))
                return true;
        dispatch_queue_page(waiting);
        return false;
}

static struct bytes *get_watch_out(struct watcher *watcher)
{
        return connection_out(waiting_of(watcher)->connection);
}

static void forget_watch(struct watcher *watcher)
{
        struct waiting *waiting = waiting_of(watcher);

        /* watch.c has answered the watch and removed it from its table, so dispatch_forget must not remove it again. */
        waiting->state = WAITING_HAS_WATCHED;
        dispatch_forget(waiting->connection, waiting);
}

const struct watch_owner dispatch_watch_owner = {
        .has_room = admit_or_queue_watch,
        .out = get_watch_out,
        .answered = forget_watch,
};

/* --- the waiters and sessions that must end if the client's process dies --- */

void dispatch_remember_waiter(struct connection *connection, uint64_t id)
{
        /* If the array is full, the id is not stored. The node then knows of this waiter only when the client sends an
         * await for it. If the process dies before that, the waiter is not removed at once. */
        if (connection->waiter_count >= LIMIT_CONNECTION_AWAITS)
                return;
        ARRAY_RESERVE(connection->waiters, connection->waiter_capacity, connection->waiter_count + 1);
        connection->waiters[connection->waiter_count++] = id;
}

void dispatch_forget_waiter(struct connection *connection, uint64_t id)
{
        for (size_t i = 0; i < connection->waiter_count; i++)
                if (connection->waiters[i] == id) {
                        connection->waiters[i] = connection->waiters[--connection->waiter_count];
                        return;
                }
}

void dispatch_gone(const struct connection *connection)
{
        const struct waiting *waiting;
        const struct principal principal = connection_principal(connection);
        size_t capacity = connection->waiter_count;

        /* At its end, the node closes all connections itself, and can ask the leader for nothing more. */
        if (connection->table->stopped)
                return;
        /* Without a pid, the node cannot find out whether the client's process has died. */
        if (connection->pid == 0)
                return;
        TAILQ_FOREACH(waiting, &connection->waiting, link)
                if (waiting->bound_id != 0 || waiting->preempt)
                        capacity++;
        if (capacity == 0)
                return;
        /* departed.c gets the waiters and sessions that exist already. It also gets the preempts that have no answer
         * yet, because each may still create a waiter. */
        _cleanup_free_ struct departed_id *ids = alloc_zeroed(capacity, sizeof(ids[0]));
        _cleanup_free_ struct lock_request *pending = alloc_zeroed(capacity, sizeof(pending[0]));
        struct departed_left left = { .pid = connection->pid, .principal = &principal, .ids = ids, .pending = pending };

        for (size_t i = 0; i < connection->waiter_count; i++)
                ids[left.id_count++] = (struct departed_id){ .id = connection->waiters[i], .waits = true };
        TAILQ_FOREACH(waiting, &connection->waiting, link) {
                if (waiting->preempt)
                        pending[left.pending_count++] = *waiting->preempt;
                else if (waiting->bound_id != 0)
                        ids[left.id_count++] =
                                (struct departed_id){ .id = waiting->bound_id, .waits = !waiting->is_bound_to_session };
        }
        departed_look(connection->table->departed, &left);
}

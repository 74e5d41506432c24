/* flow.c - decides when a connection is served, takes its requests, and sends its answers. */
#include "dlockd/clients/flow.h"

#include <errno.h>
#include <sys/epoll.h>

#include "dlockd/clients/connection_internal.h"

/* The node reads this much at a time, and buffers no more for a connection, unless a single request is longer. */
#define READ_BYTES 2048
/* After this much work for one connection, the node goes on to the next connection. */
#define VISIT_WORK 32
/* An answer that is written at once costs one more unit of work for each WORK_BYTES of its size. */
#define WORK_BYTES 512
/* The time between two scans of all connections. */
#define SCAN_MS 1000

/* --- who may be served --- */

static enum wire_frame_status parse_frame(const struct connection *connection, struct wire_frame *ret_frame)
{
        size_t size;
        const uint8_t *data = stream_unread(&connection->stream, &size);

        return wire_frame_parse(data, size, LIMIT_CLIENT_REQUEST_BYTES, ret_frame);
}

static bool must_wait_for_share(const struct connection *connection)
{
        const bool is_user_full = connection->user->waiting_count >= LIMIT_USER_REQUESTS;
        const bool is_node_full = connection->table->waiting_count >= LIMIT_REQUESTS_WAITING;
        struct wire_frame next;

        if (!is_user_full && !is_node_full)
                return false;
        /* Each connection may always have one waiting request, so that every client can renew its lease. */
        if (connection->waiting_count == 0)
                return false;
        /* Keep reading until the type of the next request is known. */
        if (parse_frame(connection, &next) != WIRE_FRAME_READY)
                return false;
        /* libdlock asks for the status when an answer is late, to see whether the node is alive. Without a reply, it
         * would change to another node. */
        return next.type != WIRE_STATUS;
}

/* Decides whether the node takes the next request of this connection now. */
static bool may_take(const struct connection *connection)
{
        if (connection->closing) /* it was refused */
                return false;
        if (connection->assigning) /* its first message waits for a client id */
                return false;
        if (connection->table->held) /* the node has paused all reading */
                return false;
        if (must_wait_for_share(connection))
                return false;
        if (connection->waiting_rows >= LIMIT_PAGE_ROWS) /* its waiting lists already ask for a full page */
                return false;
        return unread_has_capacity(connection);
}

/* Tells epoll what to wait for. A "dirty" connection, which has new output, needs no EPOLLOUT. It is written at the end
 * of the iteration anyway, and epoll would keep reporting its socket until then. */
static void set_events(struct connection *connection)
{
        uint32_t events = 0;

        if (!connection->closing)
                events = connection->backlog ? EPOLLRDHUP : EPOLLIN;
        if (stream_unsent(&connection->stream) > 0 && !connection->dirty)
                events |= EPOLLOUT;
        loop_io_set_events(connection->source, events);
}

/* Queues the connection for reading if it has a backlog and may continue. Call it after each event that may have
 * unblocked the connection. */
static void resume_connection(struct connection *connection)
{
        if (connection->backlog && may_take(connection))
                fair_add(&connection->table->readers, &connection->user->readers, &connection->reader);
        set_events(connection);
}

/* --- requests --- */

enum socket_state { SOCKET_CLOSED, SOCKET_DRAINED, SOCKET_MAY_HAVE_MORE };

/* Reads from the socket once. */
static enum socket_state receive(struct connection *connection)
{
        size_t size; /* the input that is buffered, and not yet taken */

        (void)stream_unread(&connection->stream, &size);
        /* The caller reads only if the buffer has no whole request. So if READ_BYTES are buffered already, they are
         * the beginning of one long request, and the buffer may grow to the longest size of a request. */
        const size_t limit = size < READ_BYTES ? READ_BYTES : LIMIT_CLIENT_REQUEST_BYTES;
        const int r = stream_receive(&connection->stream, limit);
        if (r <= 0 && r != -EAGAIN)
                return SOCKET_CLOSED;
        (void)stream_unread(&connection->stream, &size);
        return size == limit ? SOCKET_MAY_HAVE_MORE : SOCKET_DRAINED;
}

struct visit {
        size_t work;
        bool has_left_request; /* it has stopped at a buffered request that it did not take */
};

static struct visit take_buffered_requests(struct connection *connection)
{
        size_t work = 0;

        for (;;) {
                struct wire_frame frame;
                const enum wire_frame_status status = parse_frame(connection, &frame);

                if (status == WIRE_FRAME_INCOMPLETE)
                        return (struct visit){ .work = work, .has_left_request = false };
                if (work >= VISIT_WORK || !may_take(connection))
                        break;
                if (status != WIRE_FRAME_READY) {
                        connection_refuse(connection, WIRE_REFUSAL_PROTOCOL,
                                          "malformed frame, or longer than a request may be");
                        break;
                }

                const size_t unsent_before = stream_unsent(&connection->stream);
                stream_take(&connection->stream, frame.total);
                connection_take(connection, &frame); /* it never frees the connection */
                const size_t answer_bytes = stream_unsent(&connection->stream) - unsent_before;
                work += 1 + answer_bytes / WORK_BYTES;
        }
        return (struct visit){ .work = work, .has_left_request = true };
}

/* Frees the connection if the client is gone. */
static void serve_connection(struct connection *connection)
{
        enum socket_state state = SOCKET_MAY_HAVE_MORE;
        struct wire_frame frame;

        if (parse_frame(connection, &frame) == WIRE_FRAME_INCOMPLETE)
                state = receive(connection);
        if (state == SOCKET_CLOSED) {
                connection_close(connection);
                return;
        }

        const struct visit visit = take_buffered_requests(connection);
        connection->table->work += MAX(visit.work, (size_t)1);
        connection->backlog = visit.has_left_request || state == SOCKET_MAY_HAVE_MORE;
        stream_shrink(&connection->stream);
        resume_connection(connection);
}

void flow_ready(struct connection *connection, uint32_t events)
{
        const bool is_readable = events & EPOLLIN;
        const bool has_hung_up = events & (EPOLLHUP | EPOLLRDHUP | EPOLLERR);

        /* The socket has space again. connection_out marks the connection as dirty, so that send_all writes to it. */
        if (events & EPOLLOUT)
                (void)connection_out(connection);

        if (is_readable && may_take(connection) && connection->table->work < LIMIT_CLIENT_WORK_PER_TURN) {
                serve_connection(connection);
                return;
        }
        if (has_hung_up) {
                connection_close(connection); /* the requests of a closed connection are dropped */
                return;
        }
        if (is_readable)
                connection->backlog = true;
        resume_connection(connection);
}

/* --- answers --- */

/* Sends as much as the socket takes. It then enforces the limits for unread answers, so it may close this connection or
 * any other. */
static void send_and_enforce_limits(struct connection *connection)
{
        const size_t unsent_before = stream_unsent(&connection->stream);
        const int r = stream_send(&connection->stream);
        const size_t unsent = stream_unsent(&connection->stream);
        const bool is_refusal_sent = connection->closing && unsent == 0;

        if (r < 0 || unsent > LIMIT_CONNECTION_UNSENT_BYTES || is_refusal_sent) {
                connection_close(connection);
                return;
        }
        stream_shrink(&connection->stream);
        unread_note_send(connection, /* has_sent= */ unsent < unsent_before);
        dispatch_offer_page(connection); /* a long answer may have waited for this space */
        resume_connection(connection);
        unread_enforce_limits(connection);
}

static void send_all(struct connection_table *table)
{
        struct connection *connection;

        while ((connection = TAILQ_FIRST(&table->dirty))) {
                TAILQ_REMOVE(&table->dirty, connection, dirty_link);
                connection->dirty = false;
                send_and_enforce_limits(connection);
        }
}

/* --- iterations and ticks --- */

bool flow_iterate(struct connection_table *table)
{
        send_all(table);
        table->work = 0;
        while (table->work < LIMIT_CLIENT_WORK_PER_TURN) {
                struct fair_item *item = fair_take(&table->readers);

                if (!item)
                        break;
                serve_connection(FAIR_OWNER(item, struct connection, reader));
        }
        send_all(table);
        return table->work > 0 || !TAILQ_EMPTY(&table->readers);
}

/* The scan resumes connections that wait for their user's share, because nothing else wakes such a connection when the
 * requests of other connections are answered. */
void flow_tick(struct connection_table *table)
{
        if (table->now < table->next_scan)
                return;
        table->next_scan = table->now + SCAN_MS;
        for (uint32_t i = 0; i < table->slot_count; i++) {
                struct connection *connection = table->slots[i].connection;

                if (!connection)
                        continue;
                if (unread_has_stalled(connection))
                        unread_disconnect(connection);
                else
                        resume_connection(connection);
        }
}

void flow_forget(struct connection *connection)
{
        unread_forget(connection);
        fair_remove(&connection->reader);
        if (connection->dirty)
                TAILQ_REMOVE(&connection->table->dirty, connection, dirty_link);
}

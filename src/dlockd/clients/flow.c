/* flow.c - limits how much the node reads from its clients, and how many unsent answers it keeps for them.
 *
 * An iteration does a limited amount of work for clients. One request is one unit of work. A readable connection is
 * served at once, unless this limit or one of those below is reached. The connection then has a "backlog", and epoll
 * stops reporting it as readable. When it may continue, it joins the queue table->readers, which serves users
 * round-robin. Requests that the node cannot take yet stay in the kernel, so the sender blocks.
 *
 * A request is "waiting" from the time the node takes it until the node answers it. A user may have LIMIT_USER_REQUESTS
 * waiting requests, which is called the user's "share". While the whole node has LIMIT_REQUESTS_WAITING waiting
 * requests, every user's share counts as used up. Requests that wait for a lock or for a change have other limits
 * (dispatch_waiting.c).
 *
 * Answers that a client does not read use the node's memory. So the node takes no requests from a client with many
 * unread answers. There are also limits for the unread answers of one user, and of all users together. If one of these
 * is exceeded, the node disconnects the slowest clients. These limits count "output_memory", which is the size of
 * the buffers that have unsent answers. */
#include <assert.h>
#include <errno.h>
#include <sys/epoll.h>

#include "base/diag.h"
#include "dlockd/clients/connection_internal.h"

/* The node reads this much at a time, and buffers no more for a connection, unless a single request is longer. */
#define READ_BYTES 2048
/* After this much work for one connection, the node goes on to the next connection. */
#define VISIT_WORK 32
/* An answer that is written at once costs one more unit of work for each WORK_BYTES of its size. */
#define WORK_BYTES 512
/* The node stops taking requests from a connection that has too many unsent bytes. Normally the limit is a quarter of
 * LIMIT_CONNECTION_UNSENT_BYTES. It drops to TIGHT_BYTES while all connections of the user together use more than a
 * quarter of LIMIT_USER_UNREAD_BYTES. */
#define TIGHT_BYTES 4096
/* A client that has no further requests may leave this many bytes unread for any time, without counting as stalled. */
#define PAUSED_BYTES (128 * 1024)
/* The time between two scans of all connections, and between two warnings about clients that do not read. */
#define SCAN_MS 1000
#define WARNING_INTERVAL_MS 60000

/* While a user is over LIMIT_USER_UNREAD_BYTES, a loop in send_and_enforce_limits closes that user's connections one by
 * one. Closing the last one would free the struct user, which the loop still reads. So one connection alone must never
 * reach that limit. */
static_assert(LIMIT_USER_UNREAD_BYTES >= 4 * LIMIT_CONNECTION_UNSENT_BYTES, "a user keeps its last connection");

bool flow_has_capacity(const struct connection *connection)
{
        bool is_tight = connection->user->output_memory > LIMIT_USER_UNREAD_BYTES / 4;

        return stream_unsent(&connection->stream) <= (is_tight ? TIGHT_BYTES : LIMIT_CONNECTION_UNSENT_BYTES / 4);
}

static enum wire_frame_status parse_frame(const struct connection *connection, struct wire_frame *ret_frame)
{
        size_t size;
        const uint8_t *data = stream_unread(&connection->stream, &size);

        return wire_frame_parse(data, size, LIMIT_CLIENT_REQUEST_BYTES, ret_frame);
}

/* Returns true if the next request must wait while the user's share is used up. Returns false if no whole request has
 * arrived, and for a status request.
 *
 * Status requests are exempt because libdlock sends one when an answer is late, to see whether the node is alive.
 * Without a reply, the library would change to another node. */
static bool next_needs_share(const struct connection *connection)
{
        struct wire_frame frame;

        return parse_frame(connection, &frame) == WIRE_FRAME_READY && frame.type != WIRE_STATUS;
}

/* Decides whether the node takes the next request of this connection now. Even if the user's share is used up, each
 * connection may have one waiting request, so that every client can renew its lease.
 *
 * Whatever the share, the node takes nothing in these cases:
 * - The connection was refused (closing), or its hello waits for a client id (assigning).
 * - connection_hold has paused all reading (held).
 * - The connection's waiting LIST and HISTORY requests together already ask for a full page of rows.
 * - The client has too many unread answers. */
static bool may_take(const struct connection *connection)
{
        const struct connection_table *table = connection->table;
        bool has_share =
                connection->user->waiting_count < LIMIT_USER_REQUESTS && table->waiting_count < LIMIT_REQUESTS_WAITING;

        return !connection->closing && !connection->assigning && !table->held &&
               (has_share || connection->waiting_count == 0 || !next_needs_share(connection)) &&
               connection->waiting_rows < LIMIT_PAGE_ROWS && flow_has_capacity(connection);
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

/* Reads from the socket once, unless a whole request is buffered already. Then it takes buffered requests, up to
 * VISIT_WORK units of work. It closes the connection if the client is gone. */
static void serve_connection(struct connection *connection)
{
        struct wire_frame frame;
        enum wire_frame_status status = parse_frame(connection, &frame);
        enum socket_state state = status == WIRE_FRAME_INCOMPLETE ? receive(connection) : SOCKET_MAY_HAVE_MORE;
        size_t work = 0;

        if (state == SOCKET_CLOSED) {
                connection_close(connection);
                return;
        }
        while ((status = parse_frame(connection, &frame)) != WIRE_FRAME_INCOMPLETE && work < VISIT_WORK &&
               may_take(connection)) {
                size_t before = stream_unsent(&connection->stream);

                if (status != WIRE_FRAME_READY) {
                        connection_refuse(connection, WIRE_REFUSAL_PROTOCOL,
                                          "malformed frame, or longer than a request may be");
                        break;
                }
                stream_take(&connection->stream, frame.total);
                connection_take(connection, &frame);
                work += 1 + (stream_unsent(&connection->stream) - before) / WORK_BYTES;
        }
        connection->table->work += work > 0 ? work : 1;
        /* Input is left over if the kernel may have more bytes, or if the loop stopped at a request that it did not
         * take. */
        connection->backlog = state == SOCKET_MAY_HAVE_MORE || status != WIRE_FRAME_INCOMPLETE;
        stream_shrink(&connection->stream);
        resume_connection(connection);
}

void flow_ready(struct connection *connection, uint32_t events)
{
        /* The socket has space again. connection_out marks the connection as dirty, so that send_all writes to it. */
        if (events & EPOLLOUT)
                (void)connection_out(connection);
        if (events & EPOLLIN && may_take(connection) && connection->table->work < LIMIT_CLIENT_WORK_PER_TURN) {
                serve_connection(connection);
        } else if (events & (EPOLLHUP | EPOLLRDHUP | EPOLLERR)) {
                connection_close(connection); /* the requests of a closed connection are dropped */
        } else {
                connection->backlog = connection->backlog || events & EPOLLIN;
                resume_connection(connection);
        }
}

/* --- answers --- */

/* Records that the connection now uses this many bytes for unsent answers, and updates the sums of its user and of the
 * node. */
static void set_output_memory(struct connection *connection, size_t bytes)
{
        struct user *user = connection->user;

        if (connection->output_memory == 0 && bytes > 0)
                TAILQ_INSERT_TAIL(&user->unread, connection, unread_link);
        else if (connection->output_memory > 0 && bytes == 0)
                TAILQ_REMOVE(&user->unread, connection, unread_link);
        user->output_memory += bytes - connection->output_memory;
        connection->table->output_memory += bytes - connection->output_memory;
        connection->output_memory = bytes;
}

static void disconnect(struct connection *connection)
{
        struct connection_table *table = connection->table;

        if (table->now >= table->next_unread_warning) {
                table->next_unread_warning = table->now + WARNING_INTERVAL_MS;
                diag_warning("disconnecting clients of %s that do not read their answers", connection->user->name.text);
        }
        connection_close(connection);
}

/* Among the user's connections with unsent answers, finds the one whose client has not read for the longest time.
 * Several clients may never have read. The first of them in the list user->unread is then chosen, because it has been
 * blocked the longest. */
static struct connection *find_slowest_client(const struct user *user)
{
        struct connection *connection, *slowest = TAILQ_FIRST(&user->unread);

        TAILQ_FOREACH(connection, &user->unread, unread_link)
                if (connection->read_at_ms < slowest->read_at_ms)
                        slowest = connection;
        return slowest;
}

/* Sends as much as the socket takes. It then enforces the limits for unread answers, so it may close this connection or
 * any other. */
static void send_and_enforce_limits(struct connection *connection)
{
        struct connection_table *table = connection->table;
        const struct user *user = connection->user;
        size_t before = stream_unsent(&connection->stream);
        int r = stream_send(&connection->stream);
        size_t after = stream_unsent(&connection->stream);

        if (r < 0 || after > LIMIT_CONNECTION_UNSENT_BYTES || (connection->closing && after == 0)) {
                connection_close(connection);
                return;
        }
        const bool was_blocked = connection->output_memory > 0; /* the previous call left bytes unsent */
        /* has_stalled measures from blocked_at_ms. */
        if (after < before || !was_blocked)
                connection->blocked_at_ms = table->now;
        if (after < before && was_blocked)
                connection->read_at_ms = table->now; /* the socket was full, so the client must have read */
        stream_shrink(&connection->stream);
        /* The limits are about memory, so the whole buffer counts, and not just the unsent bytes in it. */
        set_output_memory(connection, after > 0 ? connection->stream.out.capacity : 0);
        dispatch_offer_page(connection);
        resume_connection(connection);
        while (user->output_memory > LIMIT_USER_UNREAD_BYTES)
                disconnect(find_slowest_client(user));
        while (table->output_memory > LIMIT_UNREAD_BYTES)
                disconnect(find_slowest_client(share_most_unread(table)));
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
        struct fair_item *item;

        send_all(table);
        table->work = 0;
        while (table->work < LIMIT_CLIENT_WORK_PER_TURN && (item = fair_take(&table->readers)))
                serve_connection(FAIR_OWNER(item, struct connection, reader));
        send_all(table);
        return table->work > 0 || !TAILQ_EMPTY(&table->readers);
}

/* Returns true if the client has unsent answers, and has read nothing for LIMIT_STALL_MS. A client may pause for longer
 * if it has at most PAUSED_BYTES unsent, has no backlog, and has not been refused. */
static bool has_stalled(const struct connection *connection)
{
        bool may_pause =
                stream_unsent(&connection->stream) <= PAUSED_BYTES && !connection->backlog && !connection->closing;

        return connection->output_memory > 0 && !may_pause &&
               connection->table->now - connection->blocked_at_ms >= LIMIT_STALL_MS;
}

/* Scans all connections once a second, and disconnects the stalled ones. The scan also resumes connections that wait
 * for their user's share, because nothing else wakes such a connection when the requests of other connections are
 * answered. */
void flow_tick(struct connection_table *table)
{
        if (table->now < table->next_scan)
                return;
        table->next_scan = table->now + SCAN_MS;
        for (uint32_t i = 0; i < table->slot_count; i++) {
                struct connection *connection = table->slots[i].connection;

                if (connection && has_stalled(connection))
                        disconnect(connection);
                else if (connection)
                        resume_connection(connection);
        }
}

void flow_forget(struct connection *connection)
{
        set_output_memory(connection, 0);
        fair_remove(&connection->reader);
        if (connection->dirty)
                TAILQ_REMOVE(&connection->table->dirty, connection, dirty_link);
}

/* flow.c - how much the node reads from its clients, and how many answers it keeps for them.
 *
 * An iteration has a limited amount of work for clients. A connection is read at once while some is left. Otherwise
 * epoll stops reporting it, and it waits in its user's lane. Requests that the node cannot take yet stay in the kernel.
 */
#include <assert.h>
#include <errno.h>
#include <sys/epoll.h>

#include "base/diag.h"
#include "dlockd/clients/connection_internal.h"

/* One read, unless a request is longer. A connection keeps no more than that in memory. */
#define READ_BYTES 2048
/* The work for one connection before the next one is read. */
#define VISIT_WORK 32
/* So many bytes of an immediate answer count as one more request. */
#define WORK_BYTES 512
/* The unsent answers at which a connection has to wait, if its user has many. */
#define TIGHT_BYTES 4096
/* A client that asks nothing more may leave so much unread for as long as it likes. */
#define PAUSED_BYTES (128 * 1024)
/* The time between two scans of all connections, and between two warnings of clients that do not read. */
#define SCAN_MS 1000
#define WARNING_INTERVAL_MS 60000

static_assert(LIMIT_USER_UNREAD_BYTES >= 4 * LIMIT_CONNECTION_UNSENT_BYTES, "a user keeps its last connection");

bool flow_has_capacity(const struct connection *connection)
{
        bool is_tight = connection->user->unread_bytes > LIMIT_USER_UNREAD_BYTES / 4;

        return stream_unsent(&connection->stream) <= (is_tight ? TIGHT_BYTES : LIMIT_CONNECTION_UNSENT_BYTES / 4);
}

static enum wire_frame_status parse_frame(const struct connection *connection, struct wire_frame *ret_frame)
{
        size_t size;
        const uint8_t *data = stream_unread(&connection->stream, &size);

        return wire_frame_parse(data, size, LIMIT_CLIENT_REQUEST_BYTES, ret_frame);
}

/* A status takes no place in a share. The library asks for it when an answer is late, and leaves a silent node. */
static bool next_needs_share(const struct connection *connection)
{
        struct wire_frame frame;

        return parse_frame(connection, &frame) == WIRE_FRAME_READY && frame.type != WIRE_STATUS;
}

/* Beyond its user's share, a connection still has one request, so that every client can renew its lease. */
static bool may_take(const struct connection *connection)
{
        const struct connection_table *table = connection->table;
        bool has_share =
                connection->user->waiting_count < LIMIT_USER_REQUESTS && table->waiting_count < LIMIT_REQUESTS_WAITING;

        return !connection->closing && !connection->assigning && !table->held &&
               (has_share || connection->waiting_count == 0 || !next_needs_share(connection)) &&
               connection->waiting_rows < LIMIT_PAGE_ROWS && flow_has_capacity(connection);
}

/* A dirty connection is written at the end of the iteration, and its socket would be ready until then. */
static void set_events(struct connection *connection)
{
        uint32_t events = 0;

        if (!connection->closing)
                events = connection->backlog ? EPOLLRDHUP : EPOLLIN;
        if (stream_unsent(&connection->stream) > 0 && !connection->dirty)
                events |= EPOLLOUT;
        loop_io_set_events(connection->source, events);
}

/* Called after everything that may let a connection go on. */
static void resume_connection(struct connection *connection)
{
        if (connection->backlog && may_take(connection))
                fair_add(&connection->table->readers, &connection->user->readers, &connection->reader);
        set_events(connection);
}

/* --- requests --- */

/* 1: the kernel may have more. 0: it has not. -errno: the client is gone. */
static int receive(struct connection *connection)
{
        size_t size, limit;
        int r;

        (void)stream_unread(&connection->stream, &size);
        limit = size < READ_BYTES ? READ_BYTES : LIMIT_CLIENT_REQUEST_BYTES;
        r = stream_receive(&connection->stream, limit);
        if (r <= 0 && r != -EAGAIN)
                return r == 0 ? -ECONNRESET : r;
        (void)stream_unread(&connection->stream, &size);
        return size == limit;
}

/* Takes some requests, and reads at most once. It may close the connection. */
static void serve_connection(struct connection *connection)
{
        struct wire_frame frame;
        enum wire_frame_status status;
        int more = parse_frame(connection, &frame) == WIRE_FRAME_INCOMPLETE ? receive(connection) : 1;
        size_t work = 0;

        if (more < 0) {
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
        connection->backlog = more || status != WIRE_FRAME_INCOMPLETE;
        stream_shrink(&connection->stream);
        resume_connection(connection);
}

void flow_ready(struct connection *connection, uint32_t events)
{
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

/* bytes: the memory that the connection has for unsent answers now. */
static void count_unread(struct connection *connection, size_t bytes)
{
        struct user *user = connection->user;

        if (connection->unread_bytes == 0 && bytes > 0)
                TAILQ_INSERT_TAIL(&user->unread, connection, unread_link);
        else if (connection->unread_bytes > 0 && bytes == 0)
                TAILQ_REMOVE(&user->unread, connection, unread_link);
        user->unread_bytes += bytes - connection->unread_bytes;
        connection->table->unread_bytes += bytes - connection->unread_bytes;
        connection->unread_bytes = bytes;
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

/* Of the connections that were never seen to read, the first one in the list has had the most time. */
static struct connection *find_slowest_reader(const struct user *user)
{
        struct connection *connection, *laziest = TAILQ_FIRST(&user->unread);

        TAILQ_FOREACH(connection, &user->unread, unread_link)
                if (connection->read_ms < laziest->read_ms)
                        laziest = connection;
        return laziest;
}

/* It may close any connection. */
static void send_some(struct connection *connection)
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
        if (after < before || connection->unread_bytes == 0)
                connection->sent_ms = table->now;
        if (after < before && connection->unread_bytes > 0)
                connection->read_ms = table->now; /* the kernel's buffer was full */
        stream_shrink(&connection->stream);
        count_unread(connection, after > 0 ? connection->stream.out.capacity : 0);
        dispatch_offer_page(connection);
        resume_connection(connection);
        while (user->unread_bytes > LIMIT_USER_UNREAD_BYTES)
                disconnect(find_slowest_reader(user));
        while (table->unread_bytes > LIMIT_UNREAD_BYTES)
                disconnect(find_slowest_reader(share_most_unread(table)));
}

static void send_all(struct connection_table *table)
{
        struct connection *connection;

        while ((connection = TAILQ_FIRST(&table->dirty))) {
                TAILQ_REMOVE(&table->dirty, connection, dirty_link);
                connection->dirty = false;
                send_some(connection);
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

static bool has_stalled(const struct connection *connection)
{
        bool may_pause =
                stream_unsent(&connection->stream) <= PAUSED_BYTES && !connection->backlog && !connection->closing;

        return connection->unread_bytes > 0 && !may_pause &&
               connection->table->now - connection->sent_ms >= LIMIT_STALL_MS;
}

/* Other connections may have left capacity in a share, and nothing else tells a connection that waits for it. */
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
        count_unread(connection, 0);
        fair_remove(&connection->reader);
        if (connection->dirty)
                TAILQ_REMOVE(&connection->table->dirty, connection, dirty_link);
}

/* connection.c - takes the commands of a client, and sends their replies.
 *
 * take_turn() does the work of one connection. It runs after each event of the socket, and after loop_want_turn(), as
 * when a command has got its reply. A connection ends in these steps:
 *
 * 1. Its input ends. The commands in the buffer still run.
 * 2. It "quits": it takes no more commands. The command QUIT and invalid input lead here directly.
 * 3. When all replies are sent, end_connection() frees it, or lets it linger if the server stops.
 *
 * A client may hang up at any step. Its replies are then dropped. But its commands still run, because they may release
 * locks, so the steps stay the same. */
#include "redis/connection.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "gateway/limit.h"
#include "gateway/health.h"
#include "net/loop.h"
#include "net/owner.h"
#include "redis/access.h"
#include "redis/client_socket.h"
#include "redis/pipeline.h"
#include "redis/refusal.h"

enum connection_state {
        CONNECTION_SERVING,
        CONNECTION_STOPPING,  /* the server stops, and the commands that had arrived still run */
        CONNECTION_LINGERING, /* all of those have their replies, which the client may not have read yet */
};

struct connection {
        struct pipeline pipeline;
        TAILQ_ENTRY(connection) link;
        struct connection_set *set;

        struct client_socket socket;
        struct loop_source *io;   /* watches the socket; NULL after a hangup, and while it lingers */
        struct loop_source *turn; /* fires after loop_want_turn() */

        enum connection_state state;
        uint64_t linger_until_ms;
        bool is_stranger;
        char refusal[160]; /* tells a stranger why it is not served */
};

static void connection_free(struct connection *connection)
{
        struct connection_set *set = connection->set;

        TAILQ_REMOVE(&set->list, connection, link);
        set->count--;
        if (connection->is_stranger)
                set->stranger_count--;
        set->unsent_bytes -= connection->socket.out.size;

        loop_source_free(connection->io);
        loop_source_free(connection->turn);
        client_socket_done(&connection->socket);
        pipeline_done(&connection->pipeline);
        free(connection);
}

/* The flag is in the session, because the command QUIT sets it too. */
static bool has_quit(const struct connection *connection)
{
        return connection->pipeline.session.has_quit;
}

static void quit(struct connection *connection)
{
        connection->pipeline.session.has_quit = true;
}

/* --- replies --- */

static void collect_replies(struct connection *connection)
{
        struct bytes *out = &connection->socket.out;
        const size_t size_before = out->size;

        pipeline_advance(&connection->pipeline, out);
        connection->set->unsent_bytes += out->size - size_before;
}

static void send_replies(struct connection *connection)
{
        connection->set->unsent_bytes -= client_socket_send(&connection->socket);
}

/* Sends an error. The pipeline of the connection must be empty. */
static void refuse(struct connection *connection, const char *kind, const char *details)
{
        struct reply reply = { 0 };

        reply_fail(&reply, "%s%s", kind, details);
        reply.kind = kind;
        refusal_log(&reply);
        bytes_put(&connection->socket.out, reply.bytes.data, reply.bytes.size);
        connection->set->unsent_bytes += reply.bytes.size;
        send_replies(connection);
        bytes_done(&reply.bytes);
}

static void refuse_and_quit(struct connection *connection, const char *kind, const char *details)
{
        refuse(connection, kind, details);
        quit(connection);
}

/* --- commands --- */

static bool may_take_command(const struct connection *connection)
{
        if (has_quit(connection) || !pipeline_has_space(&connection->pipeline))
                return false;

        /* A client may leave more replies unread than its own limit allows, as long as the common limit is kept. */
        return connection->socket.out.size < REDIS_UNSENT_BYTES_MAX ||
               connection->set->unsent_bytes < REDIS_UNSENT_BYTES_OF_ALL_MAX;
}

/* The input has no whole command, and all earlier commands have their replies. parse_result is 0 if the input is only
 * incomplete, and -errno if it is invalid. */
static void handle_idle_input(struct connection *connection, int parse_result)
{
        if (parse_result == -E2BIG) {
                refuse_and_quit(connection, "ERR Protocol error: ",
                                "a command has at most " TEXT_OF(REDIS_WORDS_MAX) " arguments and 32 KiB");
        } else if (parse_result < 0) {
                refuse_and_quit(connection, "ERR Protocol error: ", "expected an array of bulk strings");
        } else if (connection->socket.input == CLIENT_INPUT_ENDED) {
                quit(connection);
        } else if (!connection->io) {
                /* The client has hung up, so no event announces the rest of its commands. */
                client_socket_receive(&connection->socket);
                loop_want_turn(connection->turn);
        } else if (connection->socket.in.size == 0) {
                /* The gateway has no transactions. It refuses a MULTI, and also the commands that came together with
                 * it, which must not run one by one. These are over now, so later commands may run again. */
                connection->pipeline.session.is_in_multi = false;
        }
}

/* A stranger stays connected, and each of its commands gets the reason. redis-py greets with CLIENT SETINFO, and
 * ignores that error. After a close, its next command would fail with "Broken pipe". parse_result is the size of the
 * command, or -errno if it is invalid. */
static void refuse_stranger(struct connection *connection, int parse_result)
{
        refuse(connection, CODE_FORBIDDEN, connection->refusal);

        /* Unsent replies count against a limit that the served clients share. */
        const bool has_unsent_reply = connection->socket.out.size > 0;
        if (parse_result < 0 || has_unsent_reply)
                quit(connection);
        else
                client_socket_consume(&connection->socket, (size_t)parse_result);
}

/* Passes the next command to the pipeline. Returns false if the input has none now. */
static bool take_command(struct connection *connection)
{
        const struct bytes *in = &connection->socket.in;
        struct words words;

        const int size = resp_parse(in->data, in->size, &words);
        if (connection->is_stranger && size != 0) {
                refuse_stranger(connection, size);
                return true;
        }
        if (size <= 0) {
                if (connection->pipeline.count == 0)
                        handle_idle_input(connection, size);
                return false;
        }

        pipeline_add(&connection->pipeline, in->data, (size_t)size);
        client_socket_consume(&connection->socket, (size_t)size);
        return true;
}

static void take_commands(struct connection *connection, uint64_t until_ms)
{
        while (may_take_command(connection)) {
                if (!take_command(connection))
                        return;

                /* Let the other connections work, and go on afterwards. */
                if (clock_monotonic_ms() >= until_ms) {
                        loop_want_turn(connection->turn);
                        return;
                }
        }
}

/* --- a turn --- */

static bool has_sent_last_reply(const struct connection *connection)
{
        return has_quit(connection) && connection->pipeline.count == 0 && connection->socket.out.size == 0;
}

static void end_connection(struct connection *connection)
{
        if (connection->state == CONNECTION_SERVING) {
                connection_free(connection);
        } else if (connection->state == CONNECTION_STOPPING) {
                /* After a close, the client's next write fails, and Node.js then drops the replies that it has not read
                 * yet. So a stop only ends the stream, and closes the socket when they are read (ADD-ONS.md Z10). */
                (void)shutdown(connection->socket.fd, SHUT_WR);
                connection->io = loop_source_free(connection->io);
                connection->state = CONNECTION_LINGERING;
                connection->linger_until_ms = clock_monotonic_ms() + REDIS_LINGER_MS;
        }
}

static uint32_t choose_events(const struct client_socket *client)
{
        uint32_t events = 0;

        if (client_socket_wants_input(client))
                events |= EPOLLIN;
        if (client->out.size > 0)
                events |= EPOLLOUT;

        return events;
}

/* This may free the connection. */
static void take_turn(struct connection *connection)
{
        const uint64_t until_ms = clock_monotonic_ms() + REDIS_TURN_MS;

        collect_replies(connection);
        send_replies(connection);
        take_commands(connection, until_ms);

        if (has_sent_last_reply(connection))
                end_connection(connection);
        else if (connection->io)
                loop_io_set_events(connection->io, choose_events(&connection->socket));
}

static void on_turn(void *context, _unused_ uint32_t events)
{
        take_turn(context);
}

static void on_io(void *context, uint32_t events)
{
        struct connection *connection = context;

        if (events & EPOLLIN)
                client_socket_receive(&connection->socket);
        /* The client has hung up. Stop watching the socket, or epoll would report that in every round. */
        if (events & (EPOLLHUP | EPOLLERR))
                connection->io = loop_source_free(connection->io);
        take_turn(connection);
}

/* --- a new connection --- */

static bool has_left(struct pipeline *pipeline)
{
        const struct connection *connection = pipeline->context;

        return client_socket_has_left(&connection->socket);
}

static void wake(struct pipeline *pipeline)
{
        const struct connection *connection = pipeline->context;

        loop_want_turn(connection->turn);
}

static struct connection *connection_new(struct connection_set *set, int fd)
{
        struct connection *connection = alloc_zeroed(1, sizeof(*connection));

        connection->pipeline = (struct pipeline){
                .requests = set->requests,
                .has_left = has_left,
                .wake = wake,
                .context = connection,
        };
        connection->pipeline.session.id = ++set->last_id;
        pipeline_init(&connection->pipeline);

        connection->set = set;
        connection->socket.fd = fd;
        connection->state = CONNECTION_SERVING;
        connection->is_stranger = !access_allows(fd, connection->refusal, sizeof(connection->refusal));

        TAILQ_INSERT_TAIL(&set->list, connection, link);
        set->count++;
        if (connection->is_stranger)
                set->stranger_count++;
        return connection;
}

static void close_oldest_stranger(struct connection_set *set)
{
        struct connection *oldest = TAILQ_FIRST(&set->list);

        while (!oldest->is_stranger)
                oldest = TAILQ_NEXT(oldest, link);
        connection_free(oldest);
}

bool connection_set_add(struct connection_set *set, int fd)
{
        struct connection *connection = connection_new(set, fd);
        const bool is_stranger = connection->is_stranger;
        struct loop *loop = set->requests->loop;

        if (loop_add_turn(loop, on_turn, connection, &connection->turn) < 0 ||
            loop_add_io(loop, fd, EPOLLIN, on_io, connection, &connection->io) < 0) {
                connection_free(connection);
        } else if (set->count - set->stranger_count > set->served_max) {
                gateway_note_refusal();
                refuse_and_quit(connection, "ERR max number of clients reached", "");
                connection_free(connection);
        } else if (set->stranger_count > REDIS_STRANGERS_MAX) {
                close_oldest_stranger(set);
        }
        return !is_stranger;
}

/* --- all connections --- */

void connection_set_init(struct connection_set *set, struct requests *requests, size_t served_max)
{
        *set = (struct connection_set){ .requests = requests, .served_max = served_max };
        TAILQ_INIT(&set->list);
}

void connection_set_begin_stop(struct connection_set *set)
{
        struct connection *connection;

        TAILQ_FOREACH(connection, &set->list, link) {
                connection->state = CONNECTION_STOPPING;
                client_socket_cut_input(&connection->socket);
                loop_want_turn(connection->turn);
        }
}

void connection_set_close_finished(struct connection_set *set, uint64_t now_ms)
{
        for (struct connection *connection = TAILQ_FIRST(&set->list), *next; connection; connection = next) {
                next = TAILQ_NEXT(connection, link);

                /* A client that still writes must not block, or it would never read its replies. */
                client_socket_discard_late_input(&connection->socket);

                if (connection->state != CONNECTION_LINGERING)
                        continue;
                if (now_ms >= connection->linger_until_ms || owner_has_read_all(connection->socket.fd))
                        connection_free(connection);
        }
}

void connection_set_quit(struct connection_set *set)
{
        struct connection *connection;

        TAILQ_FOREACH(connection, &set->list, link)
                quit(connection);
}

void connection_set_done(struct connection_set *set)
{
        for (struct connection *connection = TAILQ_FIRST(&set->list), *next; connection; connection = next) {
                next = TAILQ_NEXT(connection, link);
                connection_free(connection);
        }
}

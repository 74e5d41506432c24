#include "redis/server.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/resource.h>

#include "base/alloc.h"
#include "net/loop.h"
#include "net/owner.h"
#include "redis/access.h"

/* For the listening sockets, the nodes, and the files of the C library. */
#define OWN_DESCRIPTORS 64
/* An empty buffer with more capacity is freed. */
#define KEPT_BYTES 1024

struct connection {
        struct sender sender; /* must be first */
        TAILQ_ENTRY(connection) link;
        struct redis_server *server;
        int fd;
        struct loop_source *io; /* NULL: the client has closed the connection */
        struct loop_source *turn;
        struct bytes in, out;
        bool is_busy;      /* a command runs */
        bool has_ended;    /* the client sends no more */
        char refusal[160]; /* "": the user is served */
};

struct redis_server {
        struct requests *requests;
        struct listener {
                struct redis_server *server;
                int fd;
                struct loop_source *io;
        } listeners[LISTEN_FDS_MAX];
        TAILQ_HEAD(, connection) connections; /* the oldest first */
        size_t count, strangers, served_max, unsent_bytes;
        uint64_t accepted;
};

static void connection_free(struct connection *connection)
{
        TAILQ_REMOVE(&connection->server->connections, connection, link);
        connection->server->count--;
        connection->server->strangers -= *connection->refusal != '\0';
        connection->server->unsent_bytes -= connection->out.size;
        loop_source_free(connection->io);
        loop_source_free(connection->turn);
        (void)close(connection->fd);
        bytes_done(&connection->in);
        bytes_done(&connection->out);
        free(connection);
}

static void drop_bytes(struct bytes *bytes, size_t count)
{
        bytes_drop(bytes, count);
        if (bytes->size == 0 && bytes->capacity > KEPT_BYTES)
                bytes_done(bytes);
}

static void receive(struct connection *connection)
{
        static uint8_t buffer[REDIS_COMMAND_BYTES_MAX];
        ssize_t n;

        if (connection->has_ended || connection->in.size == sizeof(buffer))
                return;
        n = recv(connection->fd, buffer, sizeof(buffer) - connection->in.size, 0);
        if (n > 0)
                bytes_put(&connection->in, buffer, (size_t)n);
        else if (n == 0 || errno != EAGAIN)
                connection->has_ended = true;
}

/* Replies to a client that has left are dropped. Its commands still run, because they may release locks. */
static void send_replies(struct connection *connection)
{
        ssize_t n = connection->out.size > 0 ? send(connection->fd, connection->out.data, connection->out.size, 0) : 0;

        if (n < 0)
                n = errno == EAGAIN ? 0 : (ssize_t)connection->out.size;
        connection->server->unsent_bytes -= (size_t)n;
        if (n > 0)
                drop_bytes(&connection->out, (size_t)n);
}

/* A client that has only shut down its sending half still reads. Over TCP, only the owner of its socket shows this. */
static bool has_left(struct sender *sender)
{
        const struct connection *connection = (struct connection *)sender;
        struct pollfd state = { .fd = connection->fd, .events = POLLRDHUP };
        uid_t uid;

        return poll(&state, 1, 0) > 0 && (state.revents != POLLRDHUP || owner_of_peer(state.fd, &uid) != OWNER_LOCAL);
}

static void take_reply(struct sender *sender, const struct bytes *reply)
{
        struct connection *connection = (struct connection *)sender;

        bytes_put(&connection->out, reply->data, reply->size);
        connection->server->unsent_bytes += reply->size;
        send_replies(connection);
        connection->is_busy = false;
        loop_want_turn(connection->turn);
}

static void refuse(struct connection *connection, const char *reason)
{
        struct reply reply = { 0 };

        reply_fail(&reply, "ERR %s", reason);
        take_reply(&connection->sender, &reply.bytes);
        bytes_done(&reply.bytes);
        connection->sender.session.has_quit = true;
}

static void start_command(struct connection *connection)
{
        struct words words;
        int size = resp_parse(connection->in.data, connection->in.size, &words);

        if (*connection->refusal && connection->in.size > 0) {
                refuse(connection, connection->refusal);
        } else if (size == -E2BIG) {
                refuse(connection,
                       "Protocol error: a command has at most " TEXT_OF(REDIS_WORDS_MAX) " arguments and 32 KiB");
        } else if (size < 0) {
                refuse(connection, "Protocol error: expected an array of bulk strings");
        } else if (size > 0) {
                connection->is_busy = true;
                request_start(connection->server->requests, &connection->sender, connection->in.data, (size_t)size);
                drop_bytes(&connection->in, (size_t)size);
        } else if (connection->has_ended) {
                connection->sender.session.has_quit = true;
        } else if (!connection->io) {
                receive(connection);
                loop_want_turn(connection->turn);
        } else if (connection->in.size == 0) {
                connection->sender.session.is_in_multi = false;
        }
}

static void on_turn(void *context, _unused_ uint32_t events)
{
        struct connection *connection = context;
        const struct session *session = &connection->sender.session;
        bool reads;

        send_replies(connection);
        if (!connection->is_busy && !session->has_quit &&
            (connection->out.size < REDIS_UNSENT_BYTES_MAX ||
             connection->server->unsent_bytes < REDIS_UNSENT_BYTES_OF_ALL_MAX))
                start_command(connection);
        if (!connection->is_busy && session->has_quit && connection->out.size == 0) {
                connection_free(connection);
                return;
        }
        reads = !connection->has_ended && connection->in.size < REDIS_COMMAND_BYTES_MAX;
        if (connection->io)
                loop_io_set_events(connection->io, (reads ? EPOLLIN : 0) | (connection->out.size > 0 ? EPOLLOUT : 0));
}

static void on_io(void *context, uint32_t events)
{
        struct connection *connection = context;

        if (events & EPOLLIN)
                receive(connection);
        /* epoll would report these in every round. */
        if (events & (EPOLLHUP | EPOLLERR))
                connection->io = loop_source_free(connection->io);
        on_turn(connection, 0);
}

static void on_connection(void *context, _unused_ uint32_t events)
{
        const struct listener *listener = context;
        struct redis_server *server = listener->server;
        struct loop *loop = server->requests->loop;
        struct connection *connection;
        int fd = listen_accept(listener->fd);

        if (fd < 0)
                return;
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
        connection = alloc_zeroed(1, sizeof(*connection));
        connection->sender = (struct sender){ { .id = ++server->accepted }, has_left, take_reply };
        connection->server = server;
        connection->fd = fd;
        server->strangers += !access_allows(fd, connection->refusal, sizeof(connection->refusal));
        server->count++;
        TAILQ_INSERT_TAIL(&server->connections, connection, link);
        if (loop_add_turn(loop, on_turn, connection, &connection->turn) < 0 ||
            loop_add_io(loop, fd, EPOLLIN, on_io, connection, &connection->io) < 0) {
                connection_free(connection);
        } else if (server->count - server->strangers > server->served_max) {
                refuse(connection, "max number of clients reached");
                connection_free(connection);
        } else if (server->strangers > REDIS_STRANGERS_MAX) {
                for (connection = TAILQ_FIRST(&server->connections); !*connection->refusal;)
                        connection = TAILQ_NEXT(connection, link);
                connection_free(connection);
        }
}

/* A shell allows 1,024 descriptors, and a process may raise that limit. */
static size_t find_served_max(void)
{
        const rlim_t others = OWN_DESCRIPTORS + REDIS_STRANGERS_MAX;
        struct rlimit limit = { 0 };

        (void)getrlimit(RLIMIT_NOFILE, &limit);
        if (limit.rlim_cur < limit.rlim_max &&
            setrlimit(RLIMIT_NOFILE, &(struct rlimit){ limit.rlim_max, limit.rlim_max }) == 0)
                limit.rlim_cur = limit.rlim_max;
        return limit.rlim_cur > others ? (size_t)MIN(limit.rlim_cur - others, (rlim_t)REDIS_CONNECTIONS_MAX) : 1;
}

int redis_server_new(struct redis_server **ret_server, struct requests *requests, const struct listen_sockets *sockets)
{
        struct redis_server *server = alloc_zeroed(1, sizeof(*server));

        server->requests = requests;
        server->served_max = find_served_max();
        TAILQ_INIT(&server->connections);
        for (size_t i = 0; i < sockets->count; i++) {
                struct listener *listener = &server->listeners[i];
                int r;

                *listener = (struct listener){ .server = server, .fd = sockets->fds[i] };
                r = loop_add_io(requests->loop, listener->fd, EPOLLIN, on_connection, listener, &listener->io);
                if (r < 0) {
                        (void)redis_server_free(server);
                        return r;
                }
        }
        *ret_server = server;
        return 0;
}

void redis_server_stop(struct redis_server *server)
{
        struct connection *connection;

        for (size_t i = 0; i < LISTEN_FDS_MAX; i++)
                server->listeners[i].io = loop_source_free(server->listeners[i].io);
        TAILQ_FOREACH(connection, &server->connections, link) {
                connection->sender.session.has_quit = true;
                loop_want_turn(connection->turn);
        }
}

struct redis_server *redis_server_free(struct redis_server *server)
{
        if (!server)
                return NULL;
        redis_server_stop(server);
        while (!TAILQ_EMPTY(&server->connections))
                connection_free(TAILQ_FIRST(&server->connections)); /* NOLINT(clang-analyzer-unix.Malloc): queue(3) */
        free(server);
        return NULL;
}

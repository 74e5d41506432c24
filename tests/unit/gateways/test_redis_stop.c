/* A stop of dlock-redis, with one client on a real socket (Z10). PING needs no cluster. */
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "gateway/cluster.h"
#include "net/loop.h"
#include "redis/server.h"
#include "unit/suite.h"

#define PING "*1\r\n$4\r\nPING\r\n"
#define PONG "+PONG\r\n"

static struct requests requests;
static struct redis_server *server;
static int client;
static bool has_read_replies;

void __wrap_cluster_settle(struct cluster *cluster);

void __wrap_cluster_settle(_unused_ struct cluster *cluster)
{
        loop_exit(requests.loop, 0);
}

static void send_ping(void)
{
        ck_assert_int_eq(send(client, PING, strlen(PING), MSG_NOSIGNAL), strlen(PING));
}

static void expect_pong(void)
{
        char replies[64] = "";

        ck_assert_int_gt(recv(client, replies, sizeof(replies) - 1, MSG_DONTWAIT), 0);
        ck_assert_str_eq(replies, PONG);
}

/* Node writes before it reads, and drops its replies if that write fails. */
static void on_end_of_stream(void *context, _unused_ uint32_t events)
{
        loop_source_free(*(struct loop_source **)context);
        send_ping();
        expect_pong();
        has_read_replies = true;
}

static void on_first_reply(void *context, _unused_ uint32_t events)
{
        struct loop_source **source = context;

        expect_pong();
        send_ping();
        redis_server_stop(server);
        send_ping();
        loop_source_free(*source);
        ck_assert_int_eq(loop_add_io(requests.loop, client, EPOLLRDHUP, on_end_of_stream, source, source), 0);
}

TEST(stop_answers_only_what_has_arrived_and_lets_the_client_read_it)
{
        const struct listen_sockets sockets = { .count = 1, .fds = { socket(AF_UNIX, SOCK_STREAM, 0) } };
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        socklen_t size = sizeof(address);
        struct loop_source *source;

        /* The kernel chooses a free name. */
        ck_assert_int_eq(bind(sockets.fds[0], (struct sockaddr *)&address, sizeof(address.sun_family)), 0);
        ck_assert_int_eq(getsockname(sockets.fds[0], (struct sockaddr *)&address, &size), 0);
        ck_assert_int_eq(listen(sockets.fds[0], 1), 0);
        client = socket(AF_UNIX, SOCK_STREAM, 0);
        ck_assert_int_eq(connect(client, (struct sockaddr *)&address, size), 0);
        ck_assert_int_eq(loop_new(&requests.loop), 0);
        ck_assert_int_eq(redis_server_new(&server, &requests, &sockets), 0);
        ck_assert_int_eq(loop_add_io(requests.loop, client, EPOLLIN, on_first_reply, &source, &source), 0);
        send_ping();
        ck_assert_int_eq(loop_run(requests.loop), 0);
        ck_assert(has_read_replies);
        redis_server_free(server);
        loop_free(requests.loop);
        (void)close(client);
        (void)close(sockets.fds[0]);
}

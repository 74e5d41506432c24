/* Which user is at the other end of a connection. */
#include <arpa/inet.h>
#include <check.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "net/owner.h"
#include "unit/suite.h"

#define UNTOUCHED 4711

/* A listening socket on a loopback address, and a client that is connected to it and not accepted yet. */
static int listen_on_loopback(struct sockaddr_in *address)
{
        socklen_t size = sizeof(*address);
        int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        *address = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        ck_assert_int_eq(bind(listener, (struct sockaddr *)address, size), 0);
        ck_assert_int_eq(listen(listener, 1), 0);
        ck_assert_int_eq(getsockname(listener, (struct sockaddr *)address, &size), 0);
        return listener;
}

static int connect_from(const char *host, const struct sockaddr_in *address)
{
        struct sockaddr_in own = { .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(host) };
        int client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        ck_assert_int_eq(bind(client, (struct sockaddr *)&own, sizeof(own)), 0);
        ck_assert_int_eq(connect(client, (const struct sockaddr *)address, sizeof(*address)), 0);
        return client;
}

TEST(a_client_on_loopback_is_its_user)
{
        struct sockaddr_in address;
        int listener = listen_on_loopback(&address), client = connect_from("127.0.0.2", &address),
            accepted = accept(listener, NULL, NULL);
        uid_t uid = UNTOUCHED;

        ck_assert_int_eq(owner_of_peer(accepted, &uid), OWNER_LOCAL);
        ck_assert_uint_eq(uid, geteuid());
        uid = UNTOUCHED;
        ck_assert_int_eq(owner_of_peer(client, &uid), OWNER_LOCAL);
        ck_assert_uint_eq(uid, geteuid());
        (void)close(accepted);
        (void)close(client);
        (void)close(listener);
}

/* The kernel reports uid 0 for such a socket. */
TEST(a_client_that_closed_before_it_was_accepted_is_no_user)
{
        struct sockaddr_in address;
        int listener = listen_on_loopback(&address), client = connect_from("127.0.0.1", &address), accepted;
        uid_t uid = UNTOUCHED;

        ck_assert_int_eq(send(client, "x", 1, 0), 1);
        (void)close(client);
        accepted = accept(listener, NULL, NULL);
        ck_assert_int_ge(accepted, 0);
        ck_assert_int_eq(owner_of_peer(accepted, &uid), OWNER_GONE);
        ck_assert_uint_eq(uid, UNTOUCHED);
        (void)close(accepted);
        (void)close(listener);
}

/* The other end of a connection that nobody has accepted yet. */
TEST(a_server_that_has_not_accepted_yet_is_no_user)
{
        struct sockaddr_in address;
        int listener = listen_on_loopback(&address), client = connect_from("127.0.0.1", &address);
        uid_t uid = UNTOUCHED;

        ck_assert_int_eq(owner_of_peer(client, &uid), OWNER_GONE);
        ck_assert_uint_eq(uid, UNTOUCHED);
        (void)close(client);
        (void)close(listener);
}

TEST(the_other_end_of_a_unix_socket_is_its_user)
{
        uid_t uid = UNTOUCHED;
        int pair[2];

        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
        ck_assert_int_eq(owner_of_peer(pair[0], &uid), OWNER_LOCAL);
        ck_assert_uint_eq(uid, geteuid());
        (void)close(pair[0]);
        (void)close(pair[1]);
}

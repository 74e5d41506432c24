/* Servers with host names, and name servers that do not answer. */
#include "unit/fake_node.h"

#include <netdb.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "base/os/resolver.h"

static atomic_bool silent; /* no name server answers */
static atomic_uint asked, answered;
static sem_t never;

/* Instead of getaddrinfo(3) (tests.mk): every name is that of this host, and "missing.test" is nobody's. */
int __real_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **ret_list);
int __wrap_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **ret_list);
int __wrap_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **ret_list)
{
        if (hints->ai_flags & AI_NUMERICHOST)
                return __real_getaddrinfo(host, service, hints, ret_list);
        asked++;
        while (silent)
                (void)sem_wait(&never);
        answered++;
        return strcmp(host, "missing.test") == 0 ? EAI_NONAME
                                                 : __real_getaddrinfo("127.0.0.1", service, hints, ret_list);
}

static void pause_briefly(void)
{
        (void)nanosleep(&(const struct timespec){ .tv_nsec = 1000000 }, NULL);
}

static void make_handle_of(const char *servers)
{
        ck_assert_int_eq(dlock_new(&dlock, servers, NULL, 0), 0);
        ck_assert_int_eq(dlock_set_client(dlock, "me"), 0);
}

/* --- the resolver --- */

static int find(struct resolver *resolver, const char *host, struct resolved *ret_found)
{
        struct address address = { .kind = ADDRESS_TCP, .port = 7401 };
        const char *problem;

        (void)strcpy(address.host, host);
        return resolver_find(resolver, &address, ret_found, &problem);
}

FIXTURE(set_up, tear_down)

TEST(a_name_is_looked_up_while_the_caller_goes_on)
{
        struct resolver resolver = { 0 };
        struct resolved found;
        int r;

        ck_assert_int_eq(find(&resolver, "::1", &found), 0);
        ck_assert_uint_eq(asked, 0);
        ck_assert_int_eq(find(&resolver, "node.test", &found), -EAGAIN);
        while ((r = find(&resolver, "node.test", &found)) == -EAGAIN)
                pause_briefly();
        ck_assert_int_eq(r, 0);
        ck_assert_uint_eq(found.count, 1);
        ck_assert_uint_eq(ntohs(((struct sockaddr_in *)&found.items[0])->sin_port), 7401);
        while ((r = find(&resolver, "missing.test", &found)) == -EAGAIN)
                pause_briefly();
        ck_assert_int_eq(r, -ENXIO);
        resolver_done(&resolver);
}

TEST(more_names_than_anybody_needs_are_forgotten)
{
        struct resolver resolver = { 0 };
        struct resolved found;
        char name[32];

        for (unsigned i = 0; i < 600; i++) {
                (void)snprintf(name, sizeof(name), "node-%u.test", i);
                while (find(&resolver, name, &found) == -EAGAIN)
                        pause_briefly();
        }
        ck_assert_uint_le(resolver.count, 512);
        resolver_done(&resolver);
}

/* --- the client --- */

TEST(a_silent_name_server_holds_up_no_timeout)
{
        silent = true;
        make_handle_of("node.test:7401");
        ck_assert_int_eq(dlock_set_timeout(dlock, 3000), 0);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)expect_reason(DLOCK_UNREACHABLE, "node.test:7401: no name server has answered yet");
}

TEST(a_server_behind_one_whose_name_is_not_answered_is_asked)
{
        char servers[256] = "node.test:7401,", path[108];

        silent = true;
        node_start(0);
        node_path(0, path);
        make_handle_of(strcat(servers, path));
        (void)ask(DLOCK_OP_PREEMPT, "x");
        ck_assert_int_eq(node_is_asked(0).type, WIRE_PREEMPT);
}

/* Listens on loopback; the port. */
static unsigned node_start_tcp(unsigned n)
{
        struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        socklen_t size = sizeof(address);

        nodes[n].listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        ck_assert_int_eq(bind(nodes[n].listener, (struct sockaddr *)&address, size), 0);
        ck_assert_int_eq(listen(nodes[n].listener, 8), 0);
        ck_assert_int_eq(getsockname(nodes[n].listener, (struct sockaddr *)&address, &size), 0);
        return ntohs(address.sin_port);
}

TEST(a_client_comes_back_to_the_last_known_address_while_no_name_server_answers)
{
        struct wire_request request;
        struct wire_frame frame;
        char server[64];

        (void)snprintf(server, sizeof(server), "node.test:%u", node_start_tcp(0));
        make_handle_of(server);
        (void)ask(DLOCK_OP_CHECK, "x");
        stop_clock(); /* the lookup takes the time that it takes */
        for (; !node_hears(0, &frame); pause_briefly())
                ck_assert_int_eq(dlock_process(dlock), 0);
        node_welcome(0, cluster, NULL);
        request = node_wait_request(0);
        (void)answered_by(0, &request, WIRE_NO, 0);
        silent = true;
        node_hang_up(0);
        clock_stopped = false;
        go_on(2000);
        (void)ask(DLOCK_OP_CHECK, "x");
        ck_assert_int_eq(node_is_asked(0).type, WIRE_CHECK);
}

TEST(who_holds_a_lease_knows_the_next_server_before_the_name_server_dies)
{
        struct wire_request request;
        struct dlock_answer answer;
        struct dlock_hold *hold;
        struct wire_frame frame;
        char servers[64];

        (void)snprintf(servers, sizeof(servers), "node.test:%u,other.test:%u", node_start_tcp(0), node_start_tcp(1));
        make_handle_of(servers);
        (void)submit((struct dlock_request){ .operation = DLOCK_OP_OPEN, .ttl_ms = 6000 });
        stop_clock(); /* the lookup takes the time that it takes */
        for (; !node_hears(0, &frame); pause_briefly())
                ck_assert_int_eq(dlock_process(dlock), 0);
        node_welcome(0, cluster, NULL);
        request = node_wait_request(0);
        node_answer(0, &request, WIRE_YES, 77);
        answer = wait_answer();
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, &answer, 0, NULL, NULL), 0);
        while (answered < 2)
                pause_briefly();
        silent = true;
        node_stop(0);
        clock_stopped = false;
        node_greet(1);
        do
                request = node_wait_request(1);
        while (request.type == WIRE_AWAIT);
        ck_assert_int_eq(request.type, WIRE_RENEW);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        (void)dlock_hold_free(hold);
}

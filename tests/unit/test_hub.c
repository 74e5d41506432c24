/* Which nodes a node dials, when, and which ones it talks to. Time is what the test says. */
#include <arpa/inet.h>
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "net/owner.h"
#include "net/stream.h"
#include "peer/hub.h"
#include "unit/suite.h"

#define STEP_MS 50

static unsigned dials;
static int dialled_fd = -1;                  /* what the next attempt to dial gets; -1: nobody is there */
static enum owner_kind owner;
static uid_t owner_uid;

/* Instead of stream_connect (tests.mk). */
int __wrap_stream_connect(struct resolver *resolver, const struct address *address, int *ret_fd, const char **ret_problem);
int __wrap_stream_connect(struct resolver *resolver, const struct address *address, int *ret_fd, const char **ret_problem)
{
        (void)resolver;
        (void)address;
        dials++;
        *ret_problem = "nobody is there";
        if (dialled_fd < 0)
                return -ECONNREFUSED;
        *ret_fd = TAKE_FD(dialled_fd);
        return 0;
}

/* Instead of owner_of_peer. */
enum owner_kind __wrap_owner_of_peer(int fd, uid_t *ret_uid);
enum owner_kind __wrap_owner_of_peer(int fd, uid_t *ret_uid)
{
        (void)fd;
        if (owner == OWNER_LOCAL)
                *ret_uid = owner_uid;
        return owner;
}

/* An emptied leader listens for so long that those who miss it dial it twice. */
TEST(who_is_not_there_is_dialled_again_within_the_longest_pause)
{
        const struct peer_handler handler = { 0 };
        const struct peer_hello self = { .node = 1 };
        struct listen_sockets none = { 0 };
        uint64_t now = 1000, dialled = 0, longest = 0;
        struct peer_hub *hub;
        struct loop *loop;

        dials = 0;
        ck_assert_int_eq(loop_new(&loop), 0);
        ck_assert_int_eq(peer_hub_new(loop, &handler, &self, NULL, &none, &hub), 0);
        peer_hub_members_begin(hub);
        peer_hub_member(hub, 2, "follower-1", "127.0.0.1:9", &(struct digest){ 0 });
        peer_hub_members_end(hub);
        for (unsigned seen = 0; dials < 500; now += STEP_MS) {
                peer_hub_tick(hub, now);
                if (dials == seen)
                        continue;
                ck_assert_uint_eq(dials, seen + 1);
                if (dialled != 0)
                        longest = MAX(longest, now - dialled);
                seen = dials;
                dialled = now;
        }
        ck_assert_uint_gt(longest, PEER_REDIAL_MS_MAX / 2);
        ck_assert_uint_le(longest, PEER_REDIAL_MS_MAX);
        peer_hub_free(hub);
        loop_free(loop);
}

/* --- a stranger at the other end --- */

static const struct peer_hello own_hello = {
        .version_min = PEER_VERSION_MIN, .version_max = PEER_VERSION_MAX, .cluster = { .bytes = { 1 } }, .node = 1, .incarnation = { .bytes = { 1 } }, .level = 1, .name = "leader" };
static const struct peer_hello other_hello = {
        .version_min = PEER_VERSION_MIN, .version_max = PEER_VERSION_MAX, .cluster = { .bytes = { 1 } }, .node = 2, .incarnation = { .bytes = { 2 } }, .level = 1, .name = "follower-1" };

struct meeting {
        struct loop *loop;
        struct peer_hub *hub;
        int fd;                              /* the other end */
        bool dialled;                        /* by the node */
        struct bytes heard;
        enum peer_type answer;
        unsigned linked, outdated, removed;
        bool open;                           /* the node's end, when it had said that */
        struct id128 run;                    /* as the node was told */
        bool found;
};

static const char *judge_nobody(void *context, const struct peer_hello *hello, const struct link_proof *proof)
{
        (void)proof;
        (void)context;
        (void)hello;
        return NULL;
}

static enum peer_meeting meeting_answer;

static bool is_elsewhere(void *context, const struct peer_hello *hello, const char *host)
{
        (void)context;
        (void)hello;
        (void)host;
        return false;
}

static enum peer_meeting answer_meeting(void *context, uint64_t node, struct id128 run, bool at_home, bool linked_at_home)
{
        struct meeting *meeting = context;

        (void)node;
        (void)linked_at_home;
        meeting->run = run;
        meeting->found = at_home;
        return meeting_answer;
}

static void count_link(void *context, uint64_t node, unsigned level, bool up)
{
        struct meeting *meeting = context;

        (void)node;
        (void)level;
        meeting->linked += up;
        if (meeting->dialled)
                loop_exit(meeting->loop, 0);         /* it has nothing more to say */
}

static void want_turn(void *context)
{
        (void)context;
}

static void note_address(void *context, const char *local_host)
{
        (void)context;
        (void)local_host;
}

static void count_outdated(void *context, uint64_t node)
{
        (void)node;
        ((struct meeting *)context)->outdated++;
}

static void count_removed(void *context, uint64_t node)
{
        (void)node;
        ((struct meeting *)context)->removed++;
}

/* Reads until the other end has said something other than hello. */
static void hear(void *context, uint32_t events)
{
        struct meeting *meeting = context;
        struct peer_frame frame;
        uint8_t buffer[4096];
        ssize_t size = recv(meeting->fd, buffer, sizeof(buffer), MSG_DONTWAIT);

        (void)events;
        if (size > 0)
                bytes_put(&meeting->heard, buffer, (size_t)size);
        while (peer_frame_parse(meeting->heard.data, meeting->heard.size, 4096, &frame) == PEER_FRAME_READY) {
                enum peer_type type = frame.type;

                bytes_drop(&meeting->heard, frame.total);
                if (type == PEER_HELLO)
                        continue;
                meeting->answer = type;
                loop_exit(meeting->loop, 0);
                return;
        }
        if (size == 0)
                loop_exit(meeting->loop, 0);
}

static int listen_on_loopback(struct sockaddr_in *address)
{
        socklen_t size = sizeof(*address);
        int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        *address = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        ck_assert_int_eq(bind(listener, (struct sockaddr *)address, size), 0);
        ck_assert_int_eq(listen(listener, 1), 0);
        ck_assert_int_eq(getsockname(listener, (struct sockaddr *)address, &size), 0);
        return listener;
}

/* A node of this user meets a process of another one, which says this. dialled: the node has dialled it. */
static struct meeting meet(enum owner_kind kind, uid_t uid, bool dialled, const struct bytes *says)
{
        struct meeting meeting = { .dialled = dialled };
        const struct peer_handler handler = { .context = &meeting, .judge = judge_nobody, .is_at_home = is_elsewhere, .meet = answer_meeting, .linked = count_link, .reached = note_address, .crowded = want_turn, .outdated = count_outdated, .removed = count_removed };
        struct listen_sockets sockets = { 0 };
        struct loop_source *source;
        struct sockaddr_in address;
        int listener = listen_on_loopback(&address), client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        owner = kind;
        owner_uid = uid;
        ck_assert_int_eq(loop_new(&meeting.loop), 0);
        ck_assert_int_eq(connect(client, (struct sockaddr *)&address, sizeof(address)), 0);
        if (dialled) {
                meeting.fd = accept(listener, NULL, NULL);
                dialled_fd = client;
                (void)close(listener);
        } else {
                meeting.fd = client;
                sockets = (struct listen_sockets){ .count = 1, .fds = { listener } };
        }
        ck_assert_int_eq(peer_hub_new(meeting.loop, &handler, &own_hello, NULL, &sockets, &meeting.hub), 0);
        peer_hub_members_begin(meeting.hub);
        peer_hub_member(meeting.hub, 2, "follower-1", dialled ? "127.0.0.1:9" : NULL, &(struct digest){ 0 });
        peer_hub_members_end(meeting.hub);
        peer_hub_tick(meeting.hub, 1000);
        ck_assert_int_eq(send(meeting.fd, says->data, says->size, 0), (ssize_t)says->size);
        ck_assert_int_eq(loop_add_io(meeting.loop, meeting.fd, EPOLLIN, hear, &meeting, &source), 0);
        ck_assert_int_eq(loop_run(meeting.loop), 0);
        meeting.open = recv(meeting.fd, &address, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;
        loop_source_free(source);
        peer_hub_free(meeting.hub);
        loop_free(meeting.loop);
        (void)close(meeting.fd);
        bytes_done(&meeting.heard);
        return meeting;
}

static const struct peer_run other_run = { .id = { .bytes = { 7 } }, .address = "127.0.0.1:9" };

/* The greeting of a member, and what follows it in version 2. */
static struct bytes greeting(enum peer_type type, uint16_t version)
{
        struct peer_hello hello = other_hello;
        struct bytes says = { 0 };

        hello.version_max = version;
        peer_write_hello(&says, type, &hello);
        if (version > 1) {
                peer_write_run(&says, &other_run);
                peer_write_ready(&says);
        }
        return says;
}

TEST(members_tell_each_other_which_process_they_are_except_those_of_the_first_version)
{
        for (uint16_t version = 1; version <= 2; version++)
                for (int dialled = 0; dialled < 2; dialled++) {
                        struct bytes says = greeting(dialled ? PEER_WELCOME : PEER_HELLO, version);
                        struct meeting meeting = meet(OWNER_REMOTE, 0, dialled, &says);

                        ck_assert_uint_eq(meeting.linked, 1);
                        ck_assert(id128_equal(meeting.run, version == 1 ? (struct id128){ 0 } : other_run.id));
                        ck_assert_int_eq(meeting.found, dialled);
                        bytes_done(&says);
                }
}

TEST(a_second_process_is_refused_and_told_where_both_are)
{
        struct bytes says = greeting(PEER_HELLO, 2);

        meeting_answer = PEER_REFUSE;
        ck_assert_uint_eq(meet(OWNER_REMOTE, 0, false, &says).linked, 0);
        bytes_done(&says);
}

/* Connections that say nothing: as many as the hub has room for, with one more before them. */
static struct {
        struct sockaddr_in address;
        int fds[64];
        struct loop *loop;
        struct peer_hub *hub;
        bool member_ended, silent_ended;
} crowd;

static void end_turn(void *context)
{
        (void)context;
        peer_hub_flush(crowd.hub);
}

static enum peer_meeting crowd_in(void *context, uint64_t node, struct id128 run, bool at_home, bool linked_at_home)
{
        (void)context;
        (void)node;
        (void)run;
        (void)at_home;
        (void)linked_at_home;
        for (size_t i = 0; i < ARRAY_SIZE(crowd.fds) && crowd.fds[i] == 0; i++) {
                crowd.fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
                ck_assert_int_eq(connect(crowd.fds[i], (struct sockaddr *)&crowd.address, sizeof(crowd.address)), 0);
        }
        return PEER_WAIT;
}

static void note_end(void *context, uint32_t events)
{
        (void)events;
        *(bool *)context = true;
        loop_exit(crowd.loop, 0);
}

TEST(within_a_host_who_is_silent_makes_room_before_a_member_that_waits)
{
        const struct peer_handler handler = { .judge = judge_nobody, .is_at_home = is_elsewhere, .meet = crowd_in, .crowded = end_turn };
        struct listen_sockets sockets = { .count = 1, .fds = { listen_on_loopback(&crowd.address) } };
        int member = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), silent = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        struct bytes says = greeting(PEER_HELLO, 2);
        struct loop_source *sources[2];

        owner = OWNER_LOCAL;
        owner_uid = geteuid();
        ck_assert_int_eq(listen(sockets.fds[0], 128), 0);
        ck_assert_int_eq(loop_new(&crowd.loop), 0);
        ck_assert_int_eq(peer_hub_new(crowd.loop, &handler, &own_hello, NULL, &sockets, &crowd.hub), 0);
        peer_hub_tick(crowd.hub, 1000);
        ck_assert_int_eq(connect(member, (struct sockaddr *)&crowd.address, sizeof(crowd.address)), 0);
        ck_assert_int_eq(connect(silent, (struct sockaddr *)&crowd.address, sizeof(crowd.address)), 0);
        ck_assert_int_eq(send(member, says.data, says.size, 0), (ssize_t)says.size);
        ck_assert_int_eq(loop_add_io(crowd.loop, member, EPOLLRDHUP, note_end, &crowd.member_ended, &sources[0]), 0);
        ck_assert_int_eq(loop_add_io(crowd.loop, silent, EPOLLRDHUP, note_end, &crowd.silent_ended, &sources[1]), 0);
        ck_assert_int_eq(loop_run(crowd.loop), 0);
        ck_assert(crowd.silent_ended);
        ck_assert(!crowd.member_ended);
        loop_source_free(sources[0]);
        loop_source_free(sources[1]);
        peer_hub_free(crowd.hub);
        loop_free(crowd.loop);
        for (size_t i = 0; i < ARRAY_SIZE(crowd.fds); i++)
                (void)close(crowd.fds[i]);
        (void)close(member);
        (void)close(silent);
        bytes_done(&says);
}

TEST(only_root_and_the_nodes_own_user_may_dial_it_from_its_host)
{
        struct bytes hello = { 0 };

        peer_write_hello(&hello, PEER_HELLO, &other_hello);
        ck_assert_int_eq(meet(OWNER_LOCAL, geteuid(), false, &hello).answer, PEER_WELCOME);
        ck_assert_int_eq(meet(OWNER_LOCAL, 0, false, &hello).answer, PEER_WELCOME);
        ck_assert_int_eq(meet(OWNER_REMOTE, 0, false, &hello).answer, PEER_WELCOME);
        for (int gone = 0; gone < 2; gone++) {
                struct meeting meeting = meet(gone ? OWNER_GONE : OWNER_LOCAL, geteuid() + 4711, false, &hello);

                ck_assert_int_eq(meeting.answer, PEER_REFUSAL);
                ck_assert_uint_eq(meeting.linked, 0);
                /* Otherwise the kernel could not tell the other process whose refusal it is. */
                ck_assert(meeting.open);
        }
        bytes_done(&hello);
}

/* Another user may listen at the address of a node that is down. */
TEST(a_node_believes_nothing_that_another_user_answers_at_a_members_address)
{
        static const char *const reasons[] = { PEER_REASON_OLD, PEER_REASON_GONE };
        struct bytes welcome = greeting(PEER_WELCOME, 2);
        struct meeting meeting;

        ck_assert_uint_eq(meet(OWNER_REMOTE, 0, true, &welcome).linked, 1);
        meeting = meet(OWNER_LOCAL, geteuid() + 4711, true, &welcome);
        ck_assert_int_eq(meeting.answer, PEER_REFUSAL);
        ck_assert_uint_eq(meeting.linked, 0);
        for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
                struct bytes refusal = { 0 };

                peer_write_refusal(&refusal, reasons[i]);
                meeting = meet(OWNER_LOCAL, geteuid() + 4711, true, &refusal);
                ck_assert_uint_eq(meeting.outdated + meeting.removed, 0);
                bytes_done(&refusal);
        }
        bytes_done(&welcome);
}

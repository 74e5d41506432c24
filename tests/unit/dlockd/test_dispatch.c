/* dlockd/clients/dispatch: the table of requests is complete, and the node enforces its column of access. */
#include <sys/socket.h>

#include "base/cleanup.h"
#include "dlockd/clients/connection_internal.h"
#include "net/owner.h"
#include "unit/enum_kit.h"
#include "unit/wire_kit.h"

static struct enum_value types[ENUM_VALUES_MAX];
static size_t type_count;
static uid_t peer_uid;

enum owner_kind __wrap_owner_of_peer(int fd, uid_t *ret_uid);
enum owner_kind __wrap_owner_of_peer(int fd, uid_t *ret_uid)
{
        (void)fd;
        *ret_uid = peer_uid;
        return OWNER_LOCAL;
}

static void read_types(void)
{
        type_count = enum_read("src/wire/wire.h", "enum wire_type {", types);
}

/* It has valid fields for every request of operators. */
static void write_request(enum wire_type type)
{
        struct wire_request request = { .type = type, .tag = 7, .node = "follower-1", .limit = 1 };

        request.name = name_of("db");
        request.holder = holder_of("why");
        request.token = 1;
        request.invite_ms = 1000;
        request.needs = (const uint8_t *)"work\tdb\t0\t";
        request.needs_size = strlen((const char *)request.needs);
        ck_assert(principal_set(&request.user, "uid:1", strlen("uid:1")));
        bytes_clear(&out);
        wire_write_request(&out, &request);
}

static void expect_denial(enum wire_type type, const struct bytes *answer)
{
        struct wire_frame frame;
        struct wire_result result = { .tag = 0 };
        struct wire_piece piece = { .tag = 0 };

        ck_assert_int_eq(wire_frame_parse(answer->data, answer->size, answer->size, &frame), WIRE_FRAME_READY);
        ck_assert_uint_eq(frame.total, answer->size);
        ck_assert_uint_eq(frame.tag, 7);
        ck_assert_int_eq(frame.type, wire_reply_type(type));
        if (frame.type == WIRE_RESULT)
                ck_assert(wire_read_result(&frame, &result) && result.outcome == WIRE_REJECTED);
        if (frame.type == WIRE_PIECE)
                ck_assert(wire_read_piece(&frame, &piece) && piece.outcome == WIRE_REJECTED);
        ck_assert(memmem(frame.body, frame.body_size, "permission denied", strlen("permission denied")));
}

/* The node has no replica, so a request that passes the check crashes the test. */
static void expect_all_denied(int family)
{
        static struct daemon node;
        struct connection_table table = { .daemon = &node };
        struct connection connection = { .table = &table, .dirty = true };

        connection.stream.fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        ck_assert_int_ge(connection.stream.fd, 0);
        for (size_t i = 0; i < type_count; i++) {
                const enum dispatch_access access = dispatch_find_access(types[i].number);

                if (access != ACCESS_OPERATORS && access != ACCESS_HOLDS)
                        continue;
                write_request(types[i].number);
                ck_assert_msg(dispatch_request(&connection, only_frame()), "%s is malformed", types[i].name);
                expect_denial(types[i].number, &connection.stream.out);
                bytes_done(&connection.stream.out);
        }
        (void)close(connection.stream.fd);
        bytes_done(&out);
}

FIXTURE(read_types, NULL)

TEST(each_request_has_a_format_and_a_handler)
{
        for (size_t i = 0; i < type_count; i++) {
                bool is_request = types[i].number > WIRE_HELLO && types[i].number < WIRE_WELCOME;

                ck_assert_msg((wire_reply_type(types[i].number) != 0) == is_request, "format of %s", types[i].name);
                ck_assert_msg((dispatch_find_access(types[i].number) != ACCESS_NOBODY) == is_request, "handler of %s",
                              types[i].name);
        }
}

TEST(a_report_without_a_handler_closes_the_connection)
{
        write_request(WIRE_REPORT_LAST);
        ck_assert(!dispatch_request(NULL, only_frame()));
        bytes_done(&out);
}

/* The manual promises this. */
TEST(these_requests_are_for_operators)
{
        static const enum wire_type reserved[] = { WIRE_BREAK,         WIRE_BACKUP,  WIRE_TRANSFER, WIRE_REMOVE,
                                                   WIRE_EVICT,         WIRE_INVITE,  WIRE_INVITES,  WIRE_PREVIEW,
                                                   WIRE_CANCEL_INVITE, WIRE_SET_RULE };

        for (size_t i = 0; i < ARRAY_SIZE(reserved); i++)
                ck_assert_msg(dispatch_find_access(reserved[i]) == ACCESS_OPERATORS, "type %d", (int)reserved[i]);
        ck_assert(dispatch_find_access(WIRE_SET_NEEDS) == ACCESS_HOLDS);
}

TEST(each_request_for_operators_refuses_another_user)
{
        peer_uid = geteuid() + 1;
        expect_all_denied(AF_UNIX);
}

TEST(each_request_for_operators_refuses_root_over_tcp)
{
        peer_uid = 0;
        expect_all_denied(AF_INET);
}

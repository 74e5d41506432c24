/* format/: each writer makes the text that released programs expect, and its reader understands that text. */
#include <string.h>

#include "base/cleanup.h"
#include "format/event_detail.h"
#include "format/note.h"
#include "format/principal.h"
#include "format/requester.h"
#include "format/status_line.h"
#include "unit/suite.h"

#define DIGITS "0123456789abcdef0123456789abcdef"

TEST(a_turn_to_reboot_names_its_node)
{
        char client[CLIENT_ID_BYTES];

        client_id_of_reboot(REBOOT_BY_KEY, DIGITS DIGITS, client);
        ck_assert_str_eq(client, "reboot-node-" DIGITS);
        ck_assert(client_id_has_key(client, DIGITS DIGITS) && client_id_is_generated(client));
        ck_assert(!client_id_has_key(client, "f" DIGITS) && !client_id_has_key(client, ""));
        client_id_of_reboot(REBOOT_BY_MACHINE, DIGITS, client);
        ck_assert_str_eq(client, "reboot-" DIGITS);
        ck_assert(client_id_parse_reboot(client) == REBOOT_BY_MACHINE && client_id_is_generated(client));
        ck_assert(!client_id_has_key(client, DIGITS DIGITS) && !client_id_has_key("reboot-node-", DIGITS));
        ck_assert(client_id_parse_reboot("reboot") == REBOOT_NONE);
}

TEST(ids_of_programs_differ_from_ids_of_people)
{
        char client[CLIENT_ID_BYTES];

        client_id_of_hold(false, client);
        ck_assert(!client_id_is_unhealthy(client) && client_id_is_generated(client));
        client_id_of_hold(true, client);
        ck_assert_mem_eq(client, "ill-", 4);
        ck_assert(client_id_is_unhealthy(client) && client_id_is_generated(client));
        client_id_of_redis(client);
        ck_assert(client_id_is_generated(client) && client_id_is_generated(client_id_of_web(1, client)));
        ck_assert(!client_id_is_generated("web-1") && !client_id_is_generated("ill-face"));
}

TEST(a_holder_over_http_keeps_its_name_with_random_letters)
{
        static const char *const holders[] = { "", "de-ploy" };
        static const char *const others[] = {
                "", "web-", "web-1a2b3c4d", "web-1a2b3c4d-1x", "web-1a2b3c4d-1~ab", "web-1a2b3c4d-4294967296"
        };
        char client[CLIENT_ID_BYTES];
        uint32_t uid = 0;

        ck_assert_str_eq(client_id_of_holder(0x0a2b3c4d, 1000, "deploy", client), "web-0a2b3c4d-1000-deploy");
        for (size_t i = 0; i < ARRAY_SIZE(holders); i++) {
                ck_assert_str_eq(client_id_parse_holder(client_id_of_holder(7, 1000, holders[i], client), &uid),
                                 holders[i]);
                ck_assert(client_id_randomize(client));
                ck_assert_str_eq(client_id_parse_holder(client, &uid), holders[i]);
                ck_assert_uint_eq(uid, 1000);
        }
        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
                ck_assert_ptr_null(client_id_parse_holder(others[i], &uid));
}

TEST(a_principal_has_its_number_and_host)
{
        static const char *const others[] = { "tcp@1", "uid:", "uid:1x", "uid:-1", "uid:4294967296", "guest uid:0" };
        struct principal user = principal_on_host(1000, "web1", "1a2b3c4d");

        ck_assert_str_eq(user.text, "uid:1000@web1.1a2b3c4d");
        ck_assert(principal_uid(user.text) == 1000 && principal_is_of_machine(user.text, 0x1a2b3c4d));
        user = principal_with_tag(principal_of_uid(0).text, "g0000001");
        ck_assert_str_eq(user.text, "uid:0@.g0000001");
        ck_assert(principal_is_root(user.text) && principal_is_of_guest(user.text, 1));
        ck_assert(principal_is_from(principal_of_address("::ffff:192.0.2.7").text, "192.0.2.7"));
        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
                ck_assert_uint_eq(principal_uid(others[i]), PRINCIPAL_NO_UID);
}

TEST(notes_are_read_back)
{
        char text[NOTE_BYTES], client[CLIENT_ID_BYTES];
        uint64_t token;

        note_format_patience(600, text);
        ck_assert_str_eq(text, "patience_ms=600");
        ck_assert(note_parse_patience(text) == 600 && note_parse_patience("") == LIMIT_REBOOT_PATIENCE_MS);
        note_format_move(7, "next", text);
        ck_assert_str_eq(text, "7 next");
        ck_assert(note_parse_move(text, &token, client) && token == 7 && strcmp(client, "next") == 0);
        ck_assert(!note_parse_move("7 ", &token, client));
}

TEST(status_lines_are_read_back)
{
        static const struct {
                struct status_line line;
                const char *text;
        } samples[] = {
                { { .remark = "" }, "" },
                { { .remark = "leaderless; sorry" }, "leaderless; sorry" },
                { { STATUS_JOINING, .remark = "" }, "joining a cluster" },
                { { STATUS_JOINING, .remark = "a: b" }, "joining a cluster: a: b" },
                { { STATUS_LEADER, 3, 40, true, "", "" }, "leader, term 3, commit 40" },
                { { STATUS_LEARNER, 3, 0, false, "", "" }, "learner, term 3, commit 0, no majority" },
                { { STATUS_FOLLOWER, 3, 40, true, "web1", "a; b" }, "follower, term 3, commit 40, leader web1; a; b" },
        };
        char text[STATUS_LINE_BYTES];

        for (size_t i = 0; i < ARRAY_SIZE(samples); i++) {
                const struct status_line line = status_line_parse(samples[i].text);

                ck_assert_str_eq(status_line_format(&samples[i].line, text), samples[i].text);
                ck_assert_str_eq(status_line_format(&line, text), samples[i].text);
                ck_assert_int_eq(line.role, samples[i].line.role);
        }
}

TEST(a_requester_is_read_back)
{
        char text[200] = "at once, ", bare[200] = "";
        struct requester who;

        requester_add(text, sizeof(text), "uid:7@web1.1a2b3c4d", &(struct holder){ .host = "web1", .note = "a: b" },
                      true);
        ck_assert_str_eq(text, "at once, uid:7 on web1?: a: b");
        ck_assert(requester_find(text, &who) == text + 9 && strcmp(who.host, "web1?") == 0);
        ck_assert(requester_parse(text + 9, &who) && strcmp(who.user, "uid:7") == 0 && strcmp(who.note, "a: b") == 0);
        requester_add(bare, sizeof(bare), "tcp@192.0.2.7", &(struct holder){ .note = "go on now" }, true);
        ck_assert(requester_parse(bare, &who) && !*who.host && strcmp(who.note, "go on now") == 0);
}

TEST(a_detail_lists_the_other_locks_of_a_request)
{
        char detail[EVENT_DETAIL_BYTES] = "", lock[LIMIT_LOCK_NAME_BYTES + 1];
        const char *rest = detail;

        event_detail_add_lock(detail, "a,b");
        event_detail_add_lock(detail, "with c");
        ck_assert_str_eq(detail, "with a,b, with c");
        ck_assert(event_detail_next_lock(&rest, lock) && strcmp(lock, "a,b") == 0);
        ck_assert(event_detail_next_lock(&rest, lock) && strcmp(lock, "with c") == 0);
        ck_assert(!event_detail_next_lock(&rest, lock));
        rest = "uid:0 on web1: with care";
        ck_assert(!event_detail_next_lock(&rest, lock));
}

TEST(the_detail_of_an_address_begins_with_its_node)
{
        char detail[EVENT_DETAIL_BYTES], node[LIMIT_NODE_NAME_BYTES + 1], too_long[EVENT_DETAIL_BYTES] = "";

        event_detail_format_address("web1", "10.0.0.1:7310", false, detail);
        ck_assert_str_eq(detail, "web1 at 10.0.0.1:7310");
        ck_assert_str_eq(event_detail_parse_node(detail, node), " at 10.0.0.1:7310");
        memset(too_long, 'a', sizeof(too_long) - 1);
        event_detail_format_address("web2", too_long, true, detail);
        ck_assert_str_eq(event_detail_parse_node(detail, node), ", stopped");
        ck_assert_str_eq(node, "web2");
}

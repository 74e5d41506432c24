/* The client protocol as bytes: requests. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/random.h"
#include "unit/suite.h"
#include "unit/wire_kit.h"

static struct wire_request change_of(enum wire_type type)
{
        return (struct wire_request){
                .type = type,
                .tag = 7,
                .deadline_ms = 1000,
                .handle = id128_random(),
                .seq = 3,
                .client = client_of("c"),
                .name = name_of("db/backup"),
                .token = type == WIRE_RELEASE || type == WIRE_KEEP || type == WIRE_BREAK || type == WIRE_BEGIN ? 12 : 0,
                .period_ms = type == WIRE_BEGIN ? 72000000 : 0,
                .now = type == WIRE_BREAK,
                .holder = type == WIRE_PREEMPT || type == WIRE_BREAK ? holder_of("nightly")
                                                                     : (struct holder_view){ .size = 0 }
        };
}

/* Writes the request as the only frame in out, and reads it back. */
static struct wire_request read_back(const struct wire_request *request)
{
        struct wire_request seen;

        bytes_clear(&out);
        wire_write_request(&out, request);
        ck_assert(wire_read_request(only_frame(), &seen));
        expect_exact(reads_request);
        return seen;
}

static bool is_refused(const struct wire_request *request)
{
        bytes_clear(&out);
        wire_write_request(&out, request);
        return !reads_request(only_frame());
}

FIXTURE(NULL, clear_out)

TEST_LOOP(changes_are_read_as_written, 0, 6)
{
        struct wire_request request = change_of(_i == 0   ? WIRE_PREEMPT
                                                : _i == 1 ? WIRE_RELEASE
                                                : _i == 2 ? WIRE_CANCEL
                                                : _i == 3 ? WIRE_KEEP
                                                : _i == 4 ? WIRE_BREAK
                                                          : WIRE_BEGIN),
                            seen;

        seen = read_back(&request);
        ck_assert_int_eq(seen.type, request.type);
        ck_assert_uint_eq(seen.tag, 7);
        ck_assert_uint_eq(seen.deadline_ms, 1000);
        ck_assert(id128_equal(seen.handle, request.handle));
        ck_assert_uint_eq(seen.seq, 3);
        ck_assert_str_eq(seen.client.text, "c");
        ck_assert_str_eq(seen.name.text, "db/backup");
        ck_assert_uint_eq(seen.token, request.token);
        ck_assert_uint_eq(seen.period_ms, request.period_ms);
        expect_note(seen.holder, request.type == WIRE_PREEMPT || request.type == WIRE_BREAK ? "nightly" : "");
        ck_assert(seen.now == request.now);
        ck_assert_uint_eq(seen.limit, 0);
        expect_refused_with(reads_request, 3, 0x80); /* patience of 24 days */
        expect_refused_with(reads_request, 28, 0);   /* without a client the c belongs to the name */
        expect_refused_with(reads_request, 31, 0);   /* a zero in the name */
        expect_refused_with(reads_request, 31, 0x1b);
        expect_refused_with(reads_request, 31, 0x7f);
        expect_refused_with(reads_request, 31, 0x80); /* a continuation without a start */
        expect_refused_with(reads_request, 31, 0xff);
        expect_refused_with(reads_request, 30, 0);
}

TEST_LOOP(wait_is_asked_for_in_a_session_only, 0, 2)
{
        struct wire_request request = change_of(WIRE_PREEMPT);

        request.ttl_ms = _i == 0 ? LIMIT_TTL_MIN_MS : 0;
        request.session = _i == 0 ? 0 : 12;
        request.wait = true;
        ck_assert(read_back(&request).wait);
        expect_refused_with(reads_request, 67, 3); /* a fixed lease does not wait */
        expect_refused_with(reads_request, 67, 4); /* no such flag */
        request.ttl_ms = 0;
        request.session = 0;
        ck_assert(is_refused(&request));
}

TEST(preempt_says_how_many_may_hold_the_lock)
{
        static const uint16_t right[] = { 0, 2, LIMIT_SLOTS, SLOTS_SHARED },
                              wrong[] = { 1, LIMIT_SLOTS + 1, 32768, SLOTS_SHARED - 1 };
        struct wire_request request = change_of(WIRE_PREEMPT);

        for (unsigned i = 0; i < ARRAY_SIZE(right); i++) {
                request.slots = right[i];
                ck_assert_uint_eq(read_back(&request).slots, right[i]);
                request.slots = wrong[i];
                ck_assert(is_refused(&request));
        }
}

/* All or nothing: each once, in order, so many at most, each alone, and not once in a period. */
TEST(several_locks_are_asked_for_in_order)
{
        static const uint8_t right[] = { 4, 'd', 'b', '/', 'c', 1, 'e' },
                             twice[] = { 9, 'd', 'b', '/', 'b', 'a', 'c', 'k', 'u', 'p' }, before[] = { 1, 'a' },
                             unordered[] = { 1, 'f', 1, 'e' },
                             many[] = { 1, 'e', 1, 'f', 1, 'g', 1, 'h', 1, 'i', 1, 'j', 1, 'k', 1, 'l' };
        static const struct names_view wrong[] = {
                { .data = twice, .size = sizeof(twice), .count = 1 },
                { .data = before, .size = sizeof(before), .count = 1 },
                { .data = unordered, .size = sizeof(unordered), .count = 2 },
                { .data = many, .size = sizeof(many), .count = 8 },
        };
        struct wire_request request = change_of(WIRE_PREEMPT), seen;
        struct lock_name name;

        request.name = name_of("db/backup");
        request.further = (struct names_view){ .data = right, .size = sizeof(right), .count = 2 };
        seen = read_back(&request);
        ck_assert_uint_eq(seen.further.count, 2);
        ck_assert(names_view_take(&seen.further, &name));
        ck_assert_str_eq(name.text, "db/c");
        ck_assert(names_view_take(&seen.further, &name));
        ck_assert_str_eq(name.text, "e");
        ck_assert(!names_view_take(&seen.further, &name));
        for (unsigned i = 0; i < 2 + ARRAY_SIZE(wrong); i++) {
                request.slots = i == 0 ? 2 : 0;
                request.period_ms = i == 1 ? LIMIT_PERIOD_MIN_MS : 0;
                if (i >= 2)
                        request.further = wrong[i - 2];
                ck_assert_msg(is_refused(&request), "%u", i);
        }
}

TEST(question_about_a_wait_names_it)
{
        struct wire_request request = { .type = WIRE_AWAIT,
                                        .tag = 7,
                                        .deadline_ms = 1000,
                                        .name = name_of("db/backup"),
                                        .token = 12 },
                            seen;

        seen = read_back(&request);
        ck_assert_str_eq(seen.name.text, "db/backup");
        ck_assert_uint_eq(seen.token, 12);
        expect_refused_with(reads_request, 14, 0); /* none */
}

TEST(question_about_a_session_names_no_lock)
{
        struct wire_request request = { .type = WIRE_AWAIT, .tag = 7, .deadline_ms = 1000, .token = 12, .bound = true },
                            seen;

        seen = read_back(&request);
        ck_assert_uint_eq(seen.name.size, 0);
        ck_assert_uint_eq(seen.token, 12);
        ck_assert(seen.bound);
}

/* As a lease, in a session, or neither; a time to live is from a second to a day, and a session has its own. */
TEST_LOOP(preempt_says_how_long_it_lives, 0, 4)
{
        static const uint64_t sessions[] = { 0, LIMIT_TOKEN, 0, 0 };
        static const uint32_t ttls[] = { 0, 0, LIMIT_TTL_MIN_MS, LIMIT_TTL_MS };
        struct wire_request request = change_of(WIRE_PREEMPT), seen;

        request.session = sessions[_i];
        request.ttl_ms = ttls[_i];
        request.delay_ms = _i < 2 ? 0 : _i == 2 ? 1 : LIMIT_DELAY_MS;
        request.period_ms = _i == 0 ? 0 : _i == 1 ? LIMIT_PERIOD_MIN_MS : LIMIT_PERIOD_MS;
        seen = read_back(&request);
        ck_assert_uint_eq(seen.session, sessions[_i]);
        ck_assert_uint_eq(seen.ttl_ms, ttls[_i]);
        ck_assert_uint_eq(seen.delay_ms, request.delay_ms);
        ck_assert_uint_eq(seen.period_ms, request.period_ms);
        expect_note(seen.holder, "nightly");
        if (_i == 0)
                expect_refused_with(reads_request, 48, 1); /* a millisecond */
        if (_i == 1)
                expect_refused_with(reads_request, 49, 4); /* a second, in a session */
        if (_i == 2)
                expect_refused_with(reads_request, 48, 0xe7); /* 999 ms */
        if (_i >= 2)
                expect_refused_with(reads_request, 40, 1); /* and a session */
        if (_i == 3)
                expect_refused_with(reads_request, 48, 1); /* a day and a millisecond */
        if (_i < 2)
                expect_refused_with(reads_request, 52, 1); /* a delay, and no time to live of its own */
        if (_i == 3)
                expect_refused_with(reads_request, 55, 1); /* a delay of hours */
}

TEST_LOOP(requests_about_sessions_are_read_as_written, 0, 3)
{
        static const enum wire_type types[] = { WIRE_OPEN, WIRE_CLOSE, WIRE_RENEW };
        struct wire_request request = about_session(types[_i]), seen;
        size_t named = types[_i] == WIRE_RENEW ? 6 : 30; /* what comes after the client */

        seen = read_back(&request);
        ck_assert_int_eq(seen.type, types[_i]);
        ck_assert_uint_eq(seen.tag, 7);
        ck_assert(id128_equal(seen.handle, request.handle));
        ck_assert_uint_eq(seen.seq, request.seq);
        ck_assert_str_eq(seen.client.text, "c");
        ck_assert_uint_eq(seen.name.size, 0);
        ck_assert_uint_eq(seen.session, request.session);
        ck_assert_uint_eq(seen.ttl_ms, request.ttl_ms);
        ck_assert_uint_eq(seen.delay_ms, request.delay_ms);
        expect_note(seen.holder, types[_i] == WIRE_OPEN ? "worker" : "");
        expect_refused_with(reads_request, 3, 0x80);        /* patience of 24 days */
        expect_refused_with(reads_request, named - 1, ' '); /* no client id has spaces */
        if (types[_i] == WIRE_OPEN) {
                expect_refused_with(reads_request, named + 1, 3); /* 816 ms */
                expect_refused_with(reads_request, named + 3, 6); /* 28 hours */
                expect_refused_with(reads_request, named + 7, 1); /* a delay of hours */
                expect_refused_with(reads_request, named + 8, 0); /* who holds it is longer than it says */
        } else {
                expect_refused_with(reads_request, named, 0); /* session 0 */
        }
        if (types[_i] == WIRE_RENEW)
                expect_refused_with(reads_request, named + 11, 6); /* 28 hours */
}

TEST_LOOP(check_is_read_as_written, 0, 3)
{
        struct wire_request request = { .type = _i == 0   ? WIRE_CHECK
                                                : _i == 1 ? WIRE_SHOW
                                                          : WIRE_QUEUE,
                                        .tag = 1,
                                        .min_index = UINT64_MAX,
                                        .consistent = true,
                                        .name = name_of("ä") };
        struct wire_request seen;

        seen = read_back(&request);
        ck_assert_int_eq(seen.type, request.type);
        ck_assert_uint_eq(seen.min_index, UINT64_MAX);
        ck_assert(seen.consistent);
        ck_assert_str_eq(seen.name.text, "ä");
        expect_types(reads_request, (const uint8_t[]){ WIRE_CHECK, WIRE_SHOW, WIRE_QUEUE }, 3);
        expect_refused_with(reads_request, 12, 2); /* neither consistent nor not */
}

TEST(list_is_read_as_written)
{
        struct wire_request request = { .type = WIRE_LIST,
                                        .min_index = 9,
                                        .after = name_of("db/a"),
                                        .after_token = 77,
                                        .limit = LIMIT_PAGE_ROWS },
                            seen;

        seen = read_back(&request);
        ck_assert_uint_eq(seen.name.size, 0);
        ck_assert_str_eq(seen.after.text, "db/a");
        ck_assert_uint_eq(seen.limit, LIMIT_PAGE_ROWS);
        ck_assert_uint_eq(seen.min_index, 9);
        ck_assert_uint_eq(seen.after_token, 77);
        expect_refused_with(reads_request, 26, 0xe9); /* 1001 rows */
        request.limit = 0;
        ck_assert(is_refused(&request));
}

TEST(history_is_read_as_written)
{
        struct wire_request request = { .type = WIRE_HISTORY, .name = name_of("x"), .after_index = 12, .limit = 1 },
                            seen;

        seen = read_back(&request);
        ck_assert_str_eq(seen.name.text, "x");
        ck_assert_uint_eq(seen.after_index, 12);
        ck_assert_uint_eq(seen.limit, 1);
}

TEST(watch_is_read_as_written)
{
        struct wire_request request = { .type = WIRE_WATCH,
                                        .name = name_of("x"),
                                        .exact = true,
                                        .after_index = 12,
                                        .limit = 7 },
                            seen;

        seen = read_back(&request);
        ck_assert_str_eq(seen.name.text, "x");
        ck_assert(seen.exact);
        ck_assert_uint_eq(seen.after_index, 12);
        ck_assert_uint_eq(seen.limit, 7);
        expect_refused_with(reads_request, 6, 2);
        expect_refused_with(reads_request, 15, 0);
        /* No name is a prefix of all, and exactly none. */
        request.name = (struct lock_name){ 0 };
        request.exact = false;
        (void)read_back(&request);
        expect_refused_with(reads_request, 5, 1);
}

TEST_LOOP(wishes_of_an_operator_are_read_as_written, 0, 2)
{
        struct wire_request request = { .type = _i ? WIRE_TRANSFER : WIRE_REMOVE, .tag = 1, .node = "follower-2" },
                            seen;

        seen = read_back(&request);
        ck_assert_str_eq(seen.node, "follower-2");
        expect_types(reads_request, (const uint8_t[]){ WIRE_TRANSFER, WIRE_REMOVE, WIRE_CANCEL_INVITE }, 3);
        expect_refused_with(reads_request, 6, '\n');
}

TEST_LOOP(invite_is_read_as_written, 0, 3)
{
        struct wire_request request = { .type = WIRE_INVITE,
                                        .tag = 1,
                                        .invite_ms = LIMIT_INVITE_MS,
                                        .limit = LIMIT_MEMBERS,
                                        .witness = _i == 1,
                                        .guest = _i == 2 },
                            seen;

        seen = read_back(&request);
        ck_assert_str_eq(seen.node, "");
        ck_assert_uint_eq(seen.invite_ms, LIMIT_INVITE_MS);
        ck_assert_uint_eq(seen.limit, LIMIT_MEMBERS);
        ck_assert(seen.witness == request.witness && seen.guest == request.guest);
        expect_refused_with(reads_request, out.size - WIRE_HEADER_BYTES - 1, 3);
        request.limit = 1;
        request.invite_ms = 5000;
        (void)strcpy(request.node, "leader");
        ck_assert_str_eq(read_back(&request).node, "leader");
        expect_types(reads_request, (const uint8_t[]){ WIRE_INVITE }, 1);
}

TEST_LOOP(invite_that_cannot_be_is_refused, 0, 5)
{
        static const struct wire_request wrong[] = {
                { .limit = 1 },
                { .limit = 1, .invite_ms = LIMIT_INVITE_MS + 1 },
                { .invite_ms = 1000 },
                { .invite_ms = 1000, .limit = LIMIT_MEMBERS + 1 },
                { .invite_ms = 1000, .limit = 2, .node = "leader" },
        };
        struct wire_request request = wrong[_i];

        request.type = WIRE_INVITE;
        ck_assert(is_refused(&request));
}

TEST_LOOP(status_has_nothing_but_a_deadline, 0, 5)
{
        static const uint8_t types[] = { WIRE_STATUS, WIRE_MEMBERS, WIRE_LINKS, WIRE_INVITES, WIRE_METRICS };
        const struct wire_request request = { .type = types[_i], .deadline_ms = LIMIT_DEADLINE_MS };

        ck_assert_uint_eq(read_back(&request).deadline_ms, LIMIT_DEADLINE_MS);
        expect_types(reads_request, types, ARRAY_SIZE(types));
}

TEST(backup_is_read_as_written)
{
        struct wire_request request = { .type = WIRE_BACKUP,
                                        .tag = 1,
                                        .min_index = 7,
                                        .backup = UINT64_MAX,
                                        .offset = 1 },
                            seen;

        seen = read_back(&request);
        ck_assert_uint_eq(seen.min_index, 7);
        ck_assert_uint_eq(seen.backup, UINT64_MAX);
        ck_assert_uint_eq(seen.offset, 1);
        request.backup = 0; /* from the middle of what is still to be made */
        ck_assert(is_refused(&request));
        request.offset = 0;
        (void)read_back(&request);
        expect_types(reads_request, (const uint8_t[]){ WIRE_BACKUP }, 1);
}

TEST(longest_request_fits_its_limit)
{
        struct wire_request request = { .type = WIRE_LIST, .limit = 1 };
        char text[LIMIT_LOCK_NAME_BYTES];

        memset(text, 'n', sizeof(text));
        ck_assert(lock_name_set(&request.name, text, sizeof(text)));
        ck_assert(lock_name_set(&request.after, text, sizeof(text)));
        ck_assert_uint_eq(read_back(&request).after.size, LIMIT_LOCK_NAME_BYTES);
        ck_assert_uint_le(out.size, LIMIT_CLIENT_REQUEST_BYTES);
}

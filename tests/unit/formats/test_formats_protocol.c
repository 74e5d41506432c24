/* The bytes of the client protocol: each request and each answer. */
#include "unit/formats_kit.h"
#include "wire/wire.h"

#define REQUEST(TYPE, ...) REQUEST_WITH(TYPE, "", __VA_ARGS__)
#define REQUEST_WITH(TYPE, variant, ...) \
        expect_request(#TYPE, variant,   \
                       &(struct wire_request){ .type = TYPE, .tag = 11, .deadline_ms = 12, __VA_ARGS__ })
#define REQUEST_ID .handle = BYTES(13), .seq = 14, .client = TEXT("client")
#define OF_LOCK REQUEST_ID, .name = TEXT("lock")
#define OF_HOLD OF_LOCK, .token = 15
#define READ .min_index = 13, .consistent = true, .name = TEXT("lock")
#define RULE .name = TEXT("lock"), .who = (const uint8_t *)"ann", .who_size = 3
#define ANSWER .tag = 11, .outcome = WIRE_YES, .index = 12, .leader_age_ms = 13

/* For a frame that has one struct: struct wire_NAME, with wire_write_NAME and wire_read_NAME. */
#define EXPECT_FRAME(TYPE, variant, NAME, ...)                       \
        do {                                                         \
                struct wire_##NAME sample = { __VA_ARGS__ }, copy;   \
                struct bytes written = { 0 }, again = { 0 };         \
                                                                     \
                wire_write_##NAME(&written, &sample);                \
                ck_assert(wire_read_##NAME(parse(&written), &copy)); \
                wire_write_##NAME(&again, &copy);                    \
                expect_both(#TYPE, variant, &written, &again);       \
        } while (0)

/* The same for a page with one row of struct wire_NAME. */
#define EXPECT_PAGE(TYPE, NAME, ...)                                                                             \
        do {                                                                                                     \
                struct wire_page page = { ANSWER, .next_after = 14, .log_first = 15, .more = true, .count = 1 }; \
                struct wire_##NAME row = { __VA_ARGS__ }, copy;                                                  \
                struct bytes written = { 0 }, again = { 0 };                                                     \
                struct bytes_reader rows;                                                                        \
                                                                                                                 \
                (void)wire_write_page_begin(&written, TYPE, &page);                                              \
                wire_write_##NAME(&written, &row);                                                               \
                wire_write_page_end(&written, 0);                                                                \
                ck_assert(wire_read_page(parse(&written), &page, &rows) && wire_read_##NAME(&rows, &copy));      \
                (void)wire_write_page_begin(&again, TYPE, &page);                                                \
                wire_write_##NAME(&again, &copy);                                                                \
                wire_write_page_end(&again, 0);                                                                  \
                expect_both(#TYPE, "", &written, &again);                                                        \
        } while (0)

static struct wire_frame frame;

static const struct wire_frame *parse(const struct bytes *written)
{
        ck_assert_int_eq(wire_frame_parse(written->data, written->size, written->size, &frame), WIRE_FRAME_READY);
        return &frame;
}

static void expect_request(const char *type, const char *variant, const struct wire_request *request)
{
        struct bytes written = { 0 }, again = { 0 };
        struct wire_request copy;

        wire_write_request(&written, request);
        ck_assert_msg(wire_read_request(parse(&written), &copy), "%s cannot be read", type);
        wire_write_request(&again, &copy);
        expect_both(type, variant, &written, &again);
}

static void expect_changes(void)
{
        REQUEST(WIRE_PREEMPT, OF_LOCK, .ttl_ms = 5000, .delay_ms = 6000, .period_ms = 7000, .wait = true,
                .holder = sample_holder("state"));
        REQUEST(WIRE_CANCEL, OF_LOCK);
        REQUEST(WIRE_RELEASE, OF_HOLD);
        REQUEST(WIRE_KEEP, OF_HOLD);
        REQUEST(WIRE_BEGIN, OF_HOLD, .period_ms = 7000);
        REQUEST_WITH(WIRE_BEGIN, "unrecorded", OF_HOLD, .period_ms = 7000, .run = RUN_UNRECORDED);
        REQUEST(WIRE_BREAK, OF_HOLD, .now = true, .holder = sample_holder(""));
        REQUEST(WIRE_NOTE, OF_HOLD, .holder = sample_holder(""));
        REQUEST(WIRE_SET_STATE, OF_HOLD, .holder = sample_holder("state"));
        REQUEST(WIRE_EXTEND, OF_HOLD, .ttl_ms = 5000, .fixed = true, .only_longer = true);
        REQUEST(WIRE_DUE, OF_HOLD, .holder = sample_holder(""),
                .due = { .kind = LOCK_DUE_RUN, .start = { DUE_TIMES }, .grace_ms = 5000, .missed = 16, .uid = 17 });
        REQUEST_WITH(WIRE_DUE, "command", OF_LOCK, .holder = sample_holder(""),
                     .due = { .kind = LOCK_DUE_SET_COMMAND,
                              .start = { DUE_TIMES },
                              .grace_ms = 5000,
                              .zone = { 60, 120 },
                              .has_timer = true,
                              .command_hash = 18 });
        REQUEST_WITH(WIRE_DUE, "deploy", OF_LOCK, .holder = sample_holder(""),
                     .due = { .kind = LOCK_DUE_DEPLOY,
                              .start = { DUE_TIMES },
                              .grace_ms = 5000,
                              .command_hash = 18,
                              .id = 19,
                              .table_token = 20 });
        REQUEST(WIRE_REMOVE_JOB, OF_LOCK, .holder = sample_holder(""));
        REQUEST(WIRE_AWAIT, .name = TEXT("lock"), .token = 15, .bound = true);
        REQUEST(WIRE_OPEN, REQUEST_ID, .ttl_ms = 5000, .delay_ms = 6000, .holder = sample_holder(""));
        REQUEST(WIRE_CLOSE, REQUEST_ID, .session = 15);
        REQUEST(WIRE_RENEW, .client = TEXT("client"), .session = 15, .ttl_ms = 5000);
}

static void expect_reads(void)
{
        REQUEST(WIRE_CHECK, READ, .client = TEXT("client"), .token = 15);
        REQUEST(WIRE_SHOW, READ, .after_token = 15);
        REQUEST(WIRE_QUEUE, READ, .after_token = 15);
        REQUEST(WIRE_LIST, READ, .after = TEXT("after"), .after_token = 15, .limit = 16, .exact = true);
        REQUEST_WITH(WIRE_LIST, "notable", READ, .after = TEXT("after"), .after_token = 15, .limit = 16,
                     .only_notable = true);
        REQUEST_WITH(WIRE_LIST, "services", READ, .after = TEXT("after"), .after_token = 15, .limit = 16,
                     .only_services = true);
        REQUEST(WIRE_HISTORY, .name = TEXT("lock"), .after_index = 15, .limit = 16, .exact = true);
        REQUEST_WITH(WIRE_HISTORY, "since", .name = TEXT("lock"), .after_index = 15, .limit = 16, .exact = true,
                     .since_wall_ms = 17);
        REQUEST(WIRE_WATCH, .name = TEXT("lock"), .after_index = 15, .limit = 16, .exact = true);
        REQUEST(WIRE_STATUS, );
        REQUEST(WIRE_MEMBERS, );
        REQUEST(WIRE_LINKS, );
        REQUEST(WIRE_METRICS, );
        REQUEST(WIRE_BACKUP, .min_index = 13, .backup = 14, .offset = 15);
        REQUEST(WIRE_JOBS, READ, .after = TEXT("after"), .exact = true);
        REQUEST(WIRE_USER_NAME, READ);
        REQUEST(WIRE_UNHELD, READ, .after = TEXT("after"));
}

static void expect_administration(void)
{
        REQUEST(WIRE_TRANSFER, .node = "node");
        REQUEST(WIRE_REMOVE, .node = "node");
        REQUEST(WIRE_EVICT, .user = TEXT("uid:1"), .holder = sample_holder(""));
        REQUEST(WIRE_RESET_PERIOD, .name = TEXT("lock"), .token = 15, .holder = sample_holder(""));
        REQUEST(WIRE_INVITE, .node = "web", .invite_ms = 5000, .limit = 16, .guest = true, .is_stem = true);
        REQUEST(WIRE_INVITES, );
        REQUEST(WIRE_CANCEL_INVITE, .node = "all");
        REQUEST(WIRE_RULES, READ);
        REQUEST(WIRE_TEST_RULE, READ);
        REQUEST(WIRE_PREVIEW, RULE);
        REQUEST(WIRE_SET_RULE, RULE);
        REQUEST(WIRE_NEEDS, READ);
        REQUEST(WIRE_SET_NEEDS, .name = TEXT("lock"), .token = 15, .needs = (const uint8_t *)"work\tdb\t0\tA",
                .needs_size = 11);
}

static void expect_greetings(void)
{
        EXPECT_FRAME(WIRE_HELLO, "", hello, .version_min = 1, .version_max = 5, .cluster = BYTES(11),
                     .client = TEXT("client"), .pid = 12);
        EXPECT_FRAME(WIRE_WELCOME, "", welcome, .version = 6, .cluster = BYTES(11), .client = TEXT("client"),
                     .node = "node");
        EXPECT_FRAME(WIRE_WELCOME, "removed", welcome, .version = 6, .cluster = BYTES(11), .node = "node",
                     .is_removed = true);
        EXPECT_FRAME(WIRE_REFUSAL, "", refusal, .code = WIRE_REFUSAL_BUSY, .cluster = BYTES(11), .reason = "why");
}

/* From version 6 on, these bytes follow each event of a page. */
static void expect_requester(void)
{
        struct wire_requester sample = { "uid:1 on host: note" }, copy;
        struct bytes written = { 0 }, again = { 0 };

        wire_write_requester(&written, &sample);
        struct bytes_reader reader = bytes_reader_of(written.data, written.size);
        ck_assert(wire_read_requester(&reader, &copy));
        wire_write_requester(&again, &copy);
        expect_both("WIRE_EVENTS", "requester", &written, &again);
}

static void expect_answers(void)
{
        expect_requester();
        EXPECT_FRAME(WIRE_RESULT, "", result, ANSWER, .token = 14, .slots = 17, .holders = 16, .owner = TEXT("client"));
        EXPECT_FRAME(WIRE_RESULT, "lock-delay", result, .tag = 11, .outcome = WIRE_NO, .token = 14, .free_in_ms = 15,
                     .cause = 3);
        EXPECT_FRAME(WIRE_STATE, "", state, .tag = 11, .node = "node", .role = "follower", .leader = "leader",
                     .version = "9.8.7", .cluster = BYTES(12), .term = 13, .commit = 14, .applied = 15, .log_first = 16,
                     .log_last = 17, .locks = 18, .voters = 19, .members = 20, .leader_age_ms = 21,
                     .unit = "dlock-follower@2");
        EXPECT_FRAME(WIRE_PIECE, "", piece, ANSWER, .backup = 14, .offset = 15, .total = 99,
                     .data = (const uint8_t *)"data", .size = 4);
}

static void expect_pages(void)
{
        EXPECT_PAGE(WIRE_ROWS, row, .lock = TEXT("lock"), .owner = TEXT("client"), .token = 21, .held_ms = 22,
                    .since_wall_ms = 23, .session = 21, .ttl_ms = 5000, .delay_ms = 6000, .lease = true, .waiting = 24,
                    .slots = 26, .holders = 25, .expires_ms = 27, .principal = TEXT("uid:1"),
                    .holder = sample_holder("state"));
        EXPECT_PAGE(WIRE_EVENTS, event, .index = 21, .term = 22, .token = 23, .cluster_ms = 24, .wall_ms = 25,
                    .kind = "preempt", .lock = TEXT("lock"), .client = TEXT("client"), .detail = "detail");
        EXPECT_PAGE(WIRE_ROSTER, member, .id = 21, .name = "node", .address = "10.0.0.1:7402", .voter = true,
                    .preferred = true, .linked = true, .match = 22, .level = 7);
        EXPECT_PAGE(WIRE_CHANGES, change, .kind = WIRE_CHANGE_GRANTED, .index = 21, .wall_ms = 22, .lock = TEXT("lock"),
                    .client = TEXT("client"), .token = 23, .session = 24, .ttl_ms = 5000, .slots = 25,
                    .holder = sample_holder(""));
}

TEST(the_client_protocol_has_its_released_bytes)
{
        formats_open("tests/formats/protocol.txt");
        expect_greetings();
        expect_changes();
        expect_reads();
        expect_administration();
        expect_answers();
        expect_pages();
        expect_kinds("src/wire/wire.h", "enum wire_type {", NULL);
        formats_close();
}

/* What nodes say to each other, as bytes: whole, bounded, and nothing else. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "lock/kind.h"
#include "peer/codec.h"
#include "raft/log.h"
#include "unit/suite.h"

static struct bytes out;
static struct peer_frame frame;

static void setup(void)
{
        out = (struct bytes){ 0 };
}

static void teardown(void)
{
        bytes_done(&out);
}

static void parse(void)
{
        ck_assert_int_eq(peer_frame_parse(out.data, out.size, LIMIT_PEER_FRAME_BYTES, &frame), PEER_FRAME_READY);
        ck_assert_uint_eq(frame.total, out.size);
}

static struct peer_hello hello_of(void)
{
        return (struct peer_hello){ .version_min = 1, .version_max = 1, .cluster = { { 1 } }, .node = 2, .incarnation = { { 3 } }, .expects = 4, .level = 5,
                                    .name = "leader", .address = "127.0.0.1:7402" };
}

FIXTURE(setup, teardown)

TEST(a_version_comes_with_the_word_that_a_member_is_accepted)
{
        static const uint8_t older[] = { 1, 0, 0, 0, PEER_READY }, odd[] = { 5, 0, 0, 0, PEER_READY, 3, '1', ' ', '2' };
        char version[PEER_VERSION_TEXT_BYTES];

        bytes_clear(&out);
        peer_write_ready(&out);
        ck_assert_int_eq(peer_frame_parse(out.data, out.size, LIMIT_PEER_FRAME_BYTES, &frame), PEER_FRAME_READY);
        peer_read_ready(&frame, version);
        ck_assert_str_eq(version, DLOCK_VERSION);
        ck_assert_int_eq(peer_frame_parse(older, sizeof(older), LIMIT_PEER_FRAME_BYTES, &frame), PEER_FRAME_READY);
        peer_read_ready(&frame, version);
        ck_assert_str_eq(version, "");
        ck_assert_int_eq(peer_frame_parse(odd, sizeof(odd), LIMIT_PEER_FRAME_BYTES, &frame), PEER_FRAME_READY);
        peer_read_ready(&frame, version);
        ck_assert_str_eq(version, "");
}

TEST_LOOP(news_read_back_and_are_checked, 0, 3)
{
        const struct peer_news news = { .leader = 4, .linked_count = 2, .linked = { 4, 9 }, .place_count = 1,
                                        .places = { { .node = 4, .address = "10.0.0.4:7402" } } };
        const size_t counts = PEER_HEADER_BYTES + 9;
        struct peer_news again;

        peer_write_news(&out, &news);
        parse();
        ck_assert(peer_read_news(&frame, &again));
        ck_assert(again.leader == 4 && again.linked_count == 2 && again.linked[1] == 9 && again.places[0].node == 4);
        ck_assert_str_eq(again.places[0].address, "10.0.0.4:7402");
        if (_i < 2)
                out.data[counts + (size_t)_i] = UINT8_MAX;
        else
                out.data[out.size - 1] = 'x';
        ck_assert(!peer_read_news(&frame, &again));
        ck_assert(!peer_is_address("/run/dlock/leader.sock"));
}

TEST(hello_reads_back)
{
        const struct peer_hello hello = hello_of();
        struct peer_hello again;

        peer_write_hello(&out, PEER_HELLO, &hello);
        parse();
        ck_assert(peer_read_hello(&frame, &again));
        ck_assert(id128_equal(again.cluster, hello.cluster) && id128_equal(again.incarnation, hello.incarnation));
        ck_assert_uint_eq(again.node, 2);
        ck_assert_uint_eq(again.expects, 4);
        ck_assert_str_eq(again.name, "leader");
        ck_assert_str_eq(again.address, "127.0.0.1:7402");
}

TEST(process_reads_back_and_has_an_id)
{
        struct peer_run run = { .id = { { 1 } }, .address = "127.0.0.1:7402" }, again;

        peer_write_run(&out, &run);
        parse();
        ck_assert(peer_read_run(&frame, &again));
        ck_assert(id128_equal(again.id, run.id));
        ck_assert_str_eq(again.address, run.address);
        frame.body_size--;
        ck_assert(!peer_read_run(&frame, &again));
        bytes_clear(&out);
        run.id = (struct id128){ 0 };
        peer_write_run(&out, &run);
        parse();
        ck_assert(!peer_read_run(&frame, &again));
}

TEST(hello_cut_anywhere_is_malformed)
{
        const struct peer_hello hello = hello_of();
        struct peer_hello again;

        peer_write_hello(&out, PEER_HELLO, &hello);
        parse();
        for (size_t size = 0; size < frame.body_size; size++) {
                struct peer_frame part = frame;

                part.body_size = size;
                ck_assert(!peer_read_hello(&part, &again));
        }
}

TEST(frames_come_whole_or_not_at_all)
{
        struct peer_frame part;

        peer_write_refusal(&out, "no");
        for (size_t size = 0; size < out.size; size++)
                ck_assert_int_eq(peer_frame_parse(out.data, size, LIMIT_PEER_FRAME_BYTES, &part), PEER_FRAME_INCOMPLETE);
        peer_write_bye(&out);
        ck_assert_int_eq(peer_frame_parse(out.data, out.size, LIMIT_PEER_FRAME_BYTES, &part), PEER_FRAME_READY);
        ck_assert_int_eq(part.type, PEER_REFUSAL);
        ck_assert_int_eq(peer_frame_parse(out.data + part.total, out.size - part.total, LIMIT_PEER_FRAME_BYTES, &part), PEER_FRAME_READY);
        ck_assert_int_eq(part.type, PEER_BYE);
}

TEST(frame_longer_than_allowed_is_refused_by_its_length)
{
        static const uint8_t none[16] = { 0 };
        uint8_t huge[5] = { 0xff, 0xff, 0xff, 0xff, PEER_NODE };

        ck_assert_int_eq(peer_frame_parse(huge, sizeof(huge), LIMIT_PEER_FRAME_BYTES, &frame), PEER_FRAME_MALFORMED);
        ck_assert_int_eq(peer_frame_parse(none, sizeof(none), LIMIT_PEER_FRAME_BYTES, &frame), PEER_FRAME_MALFORMED);
        peer_write_node(&out, none, sizeof(none));
        ck_assert_int_eq(peer_frame_parse(out.data, out.size, out.size - 1, &frame), PEER_FRAME_MALFORMED);
}

TEST(every_raft_message_reads_back_to_the_same_bytes)
{
        struct raft_entry *entries[2] = { raft_entry_new(8, 3, RAFT_ENTRY_NOOP, 10, 11, NULL, 0), raft_entry_new(9, 3, LOCK_CHANGE_PREEMPT, 12, 13, "body", 4) };
        const struct raft_message messages[] = {
                { .kind = RAFT_VOTE, .term = 3, .index = 7, .log_term = 2, .pre = true },
                { .kind = RAFT_VOTE_REPLY, .term = 3, .granted = true },
                { .kind = RAFT_APPEND, .term = 3, .index = 7, .log_term = 2, .commit = 6, .round = 5, .cluster_ms = 12, .entries = (const struct raft_entry *const *)entries, .entry_count = 2 },
                { .kind = RAFT_APPEND_REPLY, .term = 3, .index = 9, .match = 9, .hint = 0, .round = 5, .granted = true },
                { .kind = RAFT_SNAPSHOT, .term = 3, .index = 7, .log_term = 2, .offset = 0, .last = true, .cluster_ms = 9, .configuration_index = 1,
                  .configuration = (const uint8_t *)"conf", .configuration_size = 4, .data = (const uint8_t *)"data", .data_size = 4 },
                { .kind = RAFT_SNAPSHOT_REPLY, .term = 3, .index = 7, .offset = 4, .granted = true },
                { .kind = RAFT_VOTE, .term = 4, .index = 7, .log_term = 3, .transfer = true },
                { .kind = RAFT_TIMEOUT_NOW, .term = 3, .index = 7, .transfer = true },
        };
        struct peer_raft raft = { 0 };

        for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
                struct bytes again = { 0 };

                bytes_clear(&out);
                peer_write_raft(&out, &messages[i]);
                parse();
                ck_assert_msg(peer_read_raft(&frame, &raft), "message %zu", i);
                ck_assert_int_eq(raft.message.kind, messages[i].kind);
                ck_assert_uint_eq(raft.message.entry_count, messages[i].entry_count);
                peer_write_raft(&again, &raft.message);
                ck_assert_uint_eq(again.size, out.size);
                ck_assert_mem_eq(again.data, out.data, out.size);
                peer_raft_clear(&raft);
                for (size_t size = 0; size < frame.body_size; size++) {
                        struct peer_frame part = frame;

                        part.body_size = size;
                        ck_assert_msg(!peer_read_raft(&part, &raft), "message %zu cut at %zu", i, size);
                        peer_raft_clear(&raft);
                }
                bytes_done(&again);
        }
        peer_raft_done(&raft);
        free(entries[0]);
        free(entries[1]);
}

/* The client protocol as bytes: results, the state of a node, and pieces of a backup. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/random.h"
#include "unit/suite.h"
#include "unit/wire_kit.h"

FIXTURE(NULL, clear_out)

TEST(result_is_read_as_written)
{
        struct wire_result result = { .tag = 77,
                                      .outcome = WIRE_NO,
                                      .token = LIMIT_TOKEN,
                                      .index = 12,
                                      .leader_age_ms = -1,
                                      .owner = client_of("other"),
                                      .reason = "held" },
                           seen;

        wire_write_result(&out, &result);
        ck_assert(wire_read_result(only_frame(), &seen));
        ck_assert_uint_eq(seen.tag, 77);
        ck_assert_int_eq(seen.outcome, WIRE_NO);
        ck_assert_uint_eq(seen.token, LIMIT_TOKEN);
        ck_assert_uint_eq(seen.index, 12);
        ck_assert_int_eq(seen.leader_age_ms, -1);
        ck_assert_str_eq(seen.owner.text, "other");
        ck_assert_str_eq(seen.reason, "held");
        expect_exact(reads_result);
        expect_types(reads_result, (const uint8_t[]){ WIRE_RESULT }, 1);
        expect_refused_with(reads_result, 0, 0);
        expect_refused_with(reads_result, 0, 7);
        expect_refused_with(reads_result, 8, 0xff);  /* a token that JSON could not hold */
        expect_refused_with(reads_result, 17, 0xfe); /* -2 ms ago */
        expect_refused_with(reads_result, 30, 0x1b);
}

TEST(reason_that_is_not_clean_is_written_clean)
{
        struct wire_result result = { .outcome = WIRE_REJECTED,
                                      .reason =
                                              "a\033[2J\xff"
                                              "b" },
                           seen;

        wire_write_result(&out, &result);
        ck_assert(wire_read_result(only_frame(), &seen));
        ck_assert_str_eq(seen.reason, "a?[2J?b");
}

TEST(reason_cut_in_the_middle_of_a_letter_is_written_clean)
{
        struct wire_result result = { .outcome = WIRE_REJECTED }, seen;

        memset(result.reason, 'x', LIMIT_REASON_BYTES - 1);
        result.reason[LIMIT_REASON_BYTES - 1] = (char)0xc3;
        wire_write_result(&out, &result);
        ck_assert(wire_read_result(only_frame(), &seen));
        ck_assert_uint_eq(strlen(seen.reason), LIMIT_REASON_BYTES);
        ck_assert_int_eq(seen.reason[LIMIT_REASON_BYTES - 1], '?');
}

TEST(state_is_read_as_written)
{
        struct wire_state state = { .tag = 9,
                                    .node = "leader",
                                    .role = "leader",
                                    .leader = "leader",
                                    .version = "1.0.0",
                                    .cluster = id128_random(),
                                    .term = 1,
                                    .commit = 2,
                                    .applied = 3,
                                    .log_first = 4,
                                    .log_last = 5,
                                    .locks = 6,
                                    .voters = 7,
                                    .members = 8 },
                          seen;

        wire_write_state(&out, &state);
        ck_assert(wire_read_state(only_frame(), &seen));
        ck_assert_uint_eq(seen.tag, 9);
        ck_assert_str_eq(seen.node, "leader");
        ck_assert_str_eq(seen.role, "leader");
        ck_assert_str_eq(seen.leader, "leader");
        ck_assert_str_eq(seen.version, "1.0.0");
        ck_assert(id128_equal(seen.cluster, state.cluster));
        ck_assert_uint_eq(seen.term, 1);
        ck_assert_uint_eq(seen.commit, 2);
        ck_assert_uint_eq(seen.applied, 3);
        ck_assert_uint_eq(seen.log_first, 4);
        ck_assert_uint_eq(seen.log_last, 5);
        ck_assert_uint_eq(seen.locks, 6);
        ck_assert_uint_eq(seen.voters, 7);
        ck_assert_uint_eq(seen.members, 8);
        ck_assert_int_eq(seen.leader_age_ms, 0);
        expect_exact(reads_state);
        expect_types(reads_state, (const uint8_t[]){ WIRE_STATE }, 1);
        expect_refused_with(reads_state, 1, 0x1b);
        expect_refused_with(reads_state, 8, 0x1b);
        expect_refused_with(reads_state, 15, 0x1b);
        expect_refused_with(reads_state, 0, 255);
}

TEST(state_without_a_leader_is_read_as_written)
{
        struct wire_state state = { .node = "n", .role = "joining", .version = "1", .leader_age_ms = -1 };

        wire_write_state(&out, &state);
        expect_exact(reads_state);
}

TEST(piece_is_read_as_written)
{
        struct wire_piece piece = { .tag = 4,
                                    .outcome = WIRE_YES,
                                    .index = 11,
                                    .leader_age_ms = 12,
                                    .backup = 13,
                                    .offset = 14,
                                    .total = 18,
                                    .data = (const uint8_t *)"data",
                                    .size = 4 },
                          seen;

        wire_write_piece(&out, &piece);
        ck_assert(wire_read_piece(only_frame(), &seen));
        ck_assert_uint_eq(seen.tag, 4);
        ck_assert_int_eq(seen.outcome, WIRE_YES);
        ck_assert_uint_eq(seen.index, 11);
        ck_assert_int_eq(seen.leader_age_ms, 12);
        ck_assert_uint_eq(seen.backup, 13);
        ck_assert_uint_eq(seen.offset, 14);
        ck_assert_uint_eq(seen.total, 18);
        ck_assert_uint_eq(seen.size, 4);
        ck_assert_mem_eq(seen.data, "data", 4);
        expect_exact(reads_piece);
        expect_types(reads_piece, (const uint8_t[]){ WIRE_PIECE }, 1);
        expect_refused_with(reads_piece, 0, 0);
        expect_refused_with(reads_piece, 0, WIRE_REJECTED); /* a no that has data */
        expect_refused_with(reads_piece, 17, 0);            /* of no backup */
        expect_refused_with(reads_piece, 25, 15);           /* one byte beyond the end */
        expect_refused_with(reads_piece, 32, 255);
        expect_refused_with(reads_piece, 33, 17);
        expect_refused_with(reads_piece, 44, 255);
}

TEST(piece_without_data_is_read_as_written)
{
        wire_write_piece(&out,
                         &(struct wire_piece){ .outcome = WIRE_YES, .backup = 1, .total = 4096, .leader_age_ms = -1 });
        expect_exact(reads_piece);
        bytes_clear(&out);
        wire_write_piece(&out,
                         &(struct wire_piece){ .outcome = WIRE_REJECTED, .leader_age_ms = -1, .reason = "only root" });
        expect_exact(reads_piece);
        expect_refused_with(reads_piece, 33, 1);
}

TEST(largest_piece_fits_its_limit)
{
        _cleanup_free_ uint8_t *data = calloc(1, LIMIT_BACKUP_PIECE_BYTES);
        struct wire_piece seen;

        wire_write_piece(&out, &(struct wire_piece){ .outcome = WIRE_YES,
                                                     .backup = 1,
                                                     .total = UINT64_MAX,
                                                     .leader_age_ms = -1,
                                                     .data = data,
                                                     .size = LIMIT_BACKUP_PIECE_BYTES });
        ck_assert(wire_read_piece(only_frame(), &seen));
        ck_assert_uint_eq(seen.size, LIMIT_BACKUP_PIECE_BYTES);
}

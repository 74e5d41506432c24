/* The client protocol as bytes: pages of locks, members, entries and changes. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "unit/suite.h"
#include "unit/wire_kit.h"

static void write_rows(unsigned count)
{
        struct wire_page page = {
                .tag = 5, .outcome = WIRE_YES, .index = 40, .leader_age_ms = 3, .more = true, .count = (uint16_t)count
        };
        struct wire_row row = { .holders = 1,
                                .owner = client_of("owner"),
                                .held_ms = 6,
                                .since_wall_ms = 1700000000000,
                                .holder = holder_of("why") };
        size_t frame = wire_write_page_begin(&out, WIRE_ROWS, &page);

        ck_assert(principal_set(&row.principal, "uid:7", 5));
        for (unsigned i = 0; i < count; i++) {
                char text[32];

                (void)snprintf(text, sizeof(text), "lock-%u", i);
                row.lock = name_of(text);
                row.token = i + 1;
                row.session = i % 2 ? LIMIT_TOKEN : 0;
                row.ttl_ms = i % 2 ? 30000 : 0;
                row.delay_ms = i % 2 ? 1300 : 0;
                row.expires_ms = i % 2 ? 20000 : -1;
                row.lease = i % 2;
                row.waiting = i;
                wire_write_row(&out, &row);
        }
        wire_write_page_end(&out, frame);
}

FIXTURE(NULL, clear_out)

TEST(rows_are_read_as_written)
{
        struct wire_page page;
        struct bytes_reader rows;
        struct wire_row row;

        write_rows(3);
        ck_assert(wire_read_page(only_frame(), &page, &rows));
        ck_assert_uint_eq(page.tag, 5);
        ck_assert_uint_eq(page.index, 40);
        ck_assert_int_eq(page.leader_age_ms, 3);
        ck_assert(page.more);
        ck_assert_uint_eq(page.count, 3);
        for (unsigned i = 0; i < 3; i++) {
                ck_assert(wire_read_row(&rows, &row));
                ck_assert_uint_eq(row.lock.size, 6);
                ck_assert_uint_eq(row.token, i + 1);
                ck_assert_uint_eq(row.held_ms, 6);
                ck_assert_uint_eq(row.since_wall_ms, 1700000000000);
                ck_assert_uint_eq(row.session, i % 2 ? LIMIT_TOKEN : 0);
                ck_assert_uint_eq(row.ttl_ms, i % 2 ? 30000 : 0);
                ck_assert_uint_eq(row.delay_ms, i % 2 ? 1300 : 0);
                ck_assert_int_eq(row.expires_ms, i % 2 ? 20000 : -1);
                ck_assert(row.lease == (i % 2 == 1));
                ck_assert_uint_eq(row.waiting, i);
                ck_assert_str_eq(row.owner.text, "owner");
                ck_assert_str_eq(row.principal.text, "uid:7");
                expect_note(row.holder, "why");
        }
        ck_assert(bytes_reader_finished(&rows));
        ck_assert(!wire_read_row(&rows, &row));
        expect_exact(reads_page);
        expect_types(reads_page, (const uint8_t[]){ WIRE_ROWS }, 1);
        expect_refused_with(reads_page, 0, WIRE_UNKNOWN); /* rows that rest on nothing */
        expect_refused_with(reads_page, 17, 1);           /* free in a while, and held */
        expect_refused_with(reads_page, 21, 2);
        expect_refused_with(reads_page, 22, 2); /* fewer, or more rows than there are */
        expect_refused_with(reads_page, 22, 4);
        expect_refused_with(reads_page, 23, 0xff);
        expect_refused_with(reads_page, 25, 0);    /* a row without a name */
        expect_refused_with(reads_page, 62, 1);    /* a session without a time to live, */
        expect_refused_with(reads_page, 70, 1);    /* or the other way round */
        expect_refused_with(reads_page, 74, 1);    /* a delay without either */
        expect_refused_with(reads_page, 78, 0xfe); /* less than never */
}

TEST(row_of_a_session_that_cannot_be_is_refused)
{
        size_t row;

        write_rows(2);
        row = 25 + (only_frame()->body_size - 25) / 2;   /* the second, which is in one */
        expect_refused_with(reads_page, row + 44, 0x20); /* higher than every token */
        expect_refused_with(reads_page, row + 60, 0x80); /* it was over long ago */
}

TEST(empty_page_is_read_as_written)
{
        write_rows(0);
        expect_exact(reads_page);
}

/* A lock that nobody owns, and nobody gets yet. */
TEST(lock_that_is_free_in_a_while_is_read_as_written)
{
        const struct wire_page head = { .tag = 5, .outcome = WIRE_YES, .index = 40, .free_in_ms = LIMIT_DELAY_MS };
        const struct wire_result result = { .tag = 5, .outcome = WIRE_NO, .token = 3, .index = 40, .free_in_ms = 4200 };
        struct wire_result told;
        struct wire_page page;
        struct bytes_reader rows;

        wire_write_page_end(&out, wire_write_page_begin(&out, WIRE_ROWS, &head));
        ck_assert(wire_read_page(only_frame(), &page, &rows));
        ck_assert_uint_eq(page.free_in_ms, LIMIT_DELAY_MS);
        expect_exact(reads_page);
        expect_refused_with(reads_page, 0, WIRE_UNKNOWN);
        expect_refused_with(reads_page, 20, 1); /* hours */
        bytes_clear(&out);
        wire_write_result(&out, &result);
        ck_assert(wire_read_result(only_frame(), &told));
        ck_assert_uint_eq(told.free_in_ms, 4200);
        expect_exact(reads_result);
        expect_refused_with(reads_result, 0, WIRE_YES);
        expect_refused_with(reads_result, 28, 1);
}

static void write_events(unsigned count)
{
        struct wire_page page = { .tag = 6,
                                  .outcome = WIRE_YES,
                                  .index = 40,
                                  .leader_age_ms = -1,
                                  .next_after = 12,
                                  .log_first = 3,
                                  .count = (uint16_t)count };
        struct wire_event event = { .term = 2,
                                    .cluster_ms = 9,
                                    .wall_ms = 10,
                                    .kind = "preempt",
                                    .lock = name_of("db"),
                                    .client = client_of("me"),
                                    .token = 10,
                                    .detail = "as it was" };
        size_t frame = wire_write_page_begin(&out, WIRE_EVENTS, &page);

        for (unsigned i = 0; i < count; i++) {
                event.index = 10 + i;
                wire_write_event(&out, &event);
        }
        wire_write_page_end(&out, frame);
}

TEST(members_are_read_as_written)
{
        const struct wire_member member = { .id = 7,
                                            .name = "follower-1",
                                            .address = "10.0.0.2:7402",
                                            .voter = true,
                                            .preferred = true,
                                            .linked = true,
                                            .match = 9,
                                            .level = 1 };
        const struct wire_page head = { .tag = 6, .outcome = WIRE_YES, .index = 40, .leader_age_ms = 5, .count = 1 };
        struct wire_member seen;
        struct bytes_reader rows;
        struct wire_page page;
        size_t offset = wire_write_page_begin(&out, WIRE_ROSTER, &head);

        wire_write_member(&out, &member);
        wire_write_page_end(&out, offset);
        ck_assert(wire_read_page(only_frame(), &page, &rows));
        ck_assert_uint_eq(page.index, 40);
        ck_assert(wire_read_member(&rows, &seen));
        ck_assert_uint_eq(seen.id, 7);
        ck_assert_str_eq(seen.name, "follower-1");
        ck_assert_str_eq(seen.address, "10.0.0.2:7402");
        ck_assert(seen.voter && seen.preferred && seen.linked && !seen.witness && !seen.leader && !seen.away);
        ck_assert_uint_eq(seen.match, 9);
        ck_assert_uint_eq(seen.level, 1);
        expect_exact(reads_page);
        expect_types(reads_page, (const uint8_t[]){ WIRE_ROSTER }, 1);
}

TEST(events_are_read_as_written)
{
        struct wire_page page;
        struct bytes_reader rows;
        struct wire_event event;

        write_events(2);
        ck_assert(wire_read_page(only_frame(), &page, &rows));
        ck_assert_uint_eq(page.next_after, 12);
        ck_assert_uint_eq(page.log_first, 3);
        ck_assert(wire_read_event(&rows, &event));
        ck_assert(wire_read_event(&rows, &event));
        ck_assert_uint_eq(event.index, 11);
        ck_assert_uint_eq(event.term, 2);
        ck_assert_str_eq(event.kind, "preempt");
        ck_assert_str_eq(event.lock.text, "db");
        ck_assert_str_eq(event.client.text, "me");
        ck_assert_str_eq(event.detail, "as it was");
        ck_assert_uint_eq(event.token, 10);
        ck_assert_uint_eq(event.cluster_ms, 9);
        ck_assert_uint_eq(event.wall_ms, 10);
        expect_exact(reads_page);
        expect_types(reads_page, (const uint8_t[]){ WIRE_EVENTS }, 1);
        expect_refused_with(reads_page, 77, 0); /* a kind without a name: what follows is shifted */
        expect_refused_with(reads_page, 78, 0x1b);
}

static void write_changes(unsigned count)
{
        struct wire_page page = { .tag = 6,
                                  .outcome = WIRE_YES,
                                  .index = 40,
                                  .leader_age_ms = -1,
                                  .next_after = 12,
                                  .log_first = 3,
                                  .more = true,
                                  .count = (uint16_t)count };
        struct wire_change change = { .kind = WIRE_CHANGE_GRANTED,
                                      .index = 11,
                                      .wall_ms = 10,
                                      .lock = name_of("db"),
                                      .client = client_of("me"),
                                      .token = 11 };
        size_t frame = wire_write_page_begin(&out, WIRE_CHANGES, &page);

        change.holder = holder_of("why");
        for (unsigned i = 0; i < count; i++) {
                wire_write_change(&out, &change);
                /* A kind that only a later version knows. */
                change = (struct wire_change){ .kind = 200,
                                               .index = 12,
                                               .lock = change.lock,
                                               .client = change.client,
                                               .token = 11,
                                               .session = 5,
                                               .ttl_ms = 1000 };
        }
        wire_write_page_end(&out, frame);
}

TEST(what_became_of_locks_is_read_as_written)
{
        struct wire_page page;
        struct bytes_reader rows;
        struct wire_change change;

        write_changes(2);
        ck_assert(wire_read_page(only_frame(), &page, &rows));
        ck_assert_uint_eq(page.next_after, 12);
        ck_assert_uint_eq(page.log_first, 3);
        ck_assert(page.more);
        ck_assert(wire_read_change(&rows, &change));
        ck_assert_uint_eq(change.kind, WIRE_CHANGE_GRANTED);
        ck_assert_uint_eq(change.index, 11);
        ck_assert_uint_eq(change.wall_ms, 10);
        ck_assert_str_eq(change.lock.text, "db");
        ck_assert_str_eq(change.client.text, "me");
        ck_assert_uint_eq(change.token, 11);
        expect_note(change.holder, "why");
        ck_assert(wire_read_change(&rows, &change));
        ck_assert_uint_eq(change.kind, 200);
        ck_assert_uint_eq(change.session, 5);
        ck_assert_uint_eq(change.ttl_ms, 1000);
        expect_exact(reads_page);
        expect_types(reads_page, (const uint8_t[]){ WIRE_CHANGES }, 1);
        expect_refused_with(reads_page, 37, 0); /* nothing became of it */
        expect_refused_with(reads_page, 37, 2); /* it is free, and somebody holds it */
        expect_refused_with(reads_page, 0, WIRE_NO);
}

TEST(history_that_is_gone_is_read_as_written)
{
        struct wire_page page = { .tag = 6, .outcome = WIRE_NO, .index = 40, .log_first = 30, .reason = "gone" }, seen;
        struct bytes_reader rows;

        wire_write_page_end(&out, wire_write_page_begin(&out, WIRE_CHANGES, &page));
        ck_assert(wire_read_page(only_frame(), &seen, &rows));
        ck_assert_int_eq(seen.outcome, WIRE_NO);
        ck_assert_uint_eq(seen.log_first, 30);
        ck_assert_str_eq(seen.reason, "gone");
        expect_exact(reads_page);
}

TEST(largest_pages_fit_their_limit)
{
        struct wire_page page = { .outcome = WIRE_YES, .count = LIMIT_PAGE_ROWS };
        struct wire_event event = { .kind = "configuration12" };
        struct wire_row row = { .holders = 1 };
        struct holder holder = { .pid = 1 };
        struct bytes bytes = { 0 };
        char text[LIMIT_LOCK_NAME_BYTES];
        size_t frame;

        memset(text, 'n', sizeof(text));
        ck_assert(lock_name_set(&row.lock, text, LIMIT_LOCK_NAME_BYTES));
        ck_assert(client_id_set(&row.owner, text, LIMIT_CLIENT_ID_BYTES));
        ck_assert(principal_set(&row.principal, text, LIMIT_PRINCIPAL_BYTES));
        memset(holder.note, 'n', LIMIT_NOTE_BYTES);
        memset(holder.host, 'h', LIMIT_HOST_BYTES);
        memset(holder.unit, 'u', LIMIT_UNIT_BYTES);
        memset(holder.state, 's', LIMIT_STATE_BYTES);
        holder_put(&bytes, &holder);
        row.holder = (struct holder_view){ .data = bytes.data, .size = (uint16_t)bytes.size };
        row.session = LIMIT_TOKEN;
        row.ttl_ms = LIMIT_TTL_MS;
        row.expires_ms = INT64_MAX;
        event.lock = row.lock;
        event.client = row.owner;
        memset(event.detail, 'd', LIMIT_REASON_BYTES);
        frame = wire_write_page_begin(&out, WIRE_ROWS, &page);
        for (unsigned i = 0; i < LIMIT_PAGE_ROWS; i++)
                wire_write_row(&out, &row);
        wire_write_page_end(&out, frame);
        /* Clients of the protocols 3 to 5 read no larger page. */
        ck_assert_uint_le(out.size, LIMIT_CLIENT_REPLY_BYTES + LIMIT_PAGE_ROWS * (1 + LIMIT_STATE_BYTES));
        ck_assert(reads_page(only_frame()));
        bytes_clear(&out);
        frame = wire_write_page_begin(&out, WIRE_EVENTS, &page);
        for (unsigned i = 0; i < LIMIT_PAGE_ROWS; i++)
                wire_write_event(&out, &event);
        wire_write_page_end(&out, frame);
        ck_assert(reads_page(only_frame()));
        bytes_done(&bytes);
}

TEST(a_requester_is_read_only_if_it_is_whole)
{
        struct wire_requester requester = { "" }, seen;

        memset(requester.text, 'r', LIMIT_REASON_BYTES);
        wire_write_requester(&out, &requester);
        for (size_t size = 0; size <= out.size; size++) {
                struct bytes_reader reader = bytes_reader_of(out.data, size);

                ck_assert(wire_read_requester(&reader, &seen) == (size == out.size));
        }
        ck_assert_str_eq(seen.text, requester.text);
}

TEST(any_flipped_bit_is_refused_or_read_within_bounds)
{
        static const frame_reader readers[] = { reads_hello,  reads_welcome, reads_refusal, reads_request,
                                                reads_result, reads_page,    reads_state,   reads_piece };
        struct wire_frame frame;

        write_events(2);
        write_rows(2);
        write_changes(2);
        wire_write_request(
                &out, &(struct wire_request){ .type = WIRE_WATCH, .name = name_of("x"), .exact = true, .limit = 1 });
        wire_write_request(&out, &(struct wire_request){ .type = WIRE_HISTORY, .name = name_of("x"), .limit = 1 });
        for (enum wire_type type = WIRE_OPEN; type <= WIRE_RENEW; type++) {
                struct wire_request request = about_session(type);

                wire_write_request(&out, &request);
        }
        wire_write_piece(&out, &(struct wire_piece){ .outcome = WIRE_YES,
                                                     .backup = 1,
                                                     .total = 5,
                                                     .leader_age_ms = 1,
                                                     .data = (const uint8_t *)"piece",
                                                     .size = 5 });
        for (size_t offset = 0; offset < out.size; offset += frame.total) {
                ck_assert_int_eq(
                        wire_frame_parse(out.data + offset, out.size - offset, LIMIT_CLIENT_REPLY_BYTES, &frame),
                        WIRE_FRAME_READY);
                for (size_t bit = 0; bit < frame.body_size * 8; bit++) {
                        _cleanup_free_ uint8_t *body = malloc(frame.body_size);
                        struct wire_frame flipped = frame;

                        memcpy(body, frame.body, frame.body_size);
                        body[bit / 8] ^= (uint8_t)(1 << (bit % 8));
                        flipped.body = body;
                        for (size_t i = 0; i < ARRAY_SIZE(readers); i++)
                                (void)readers[i](&flipped);
                }
        }
}

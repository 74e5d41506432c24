/* The bytes with which a node refuses a client, and the numbers of the causes. */
#include "dlock.h"
#include "unit/enum_kit.h"
#include "unit/formats_kit.h"
#include "wire/wire.h"

#define REFUSAL .tag = 11, .outcome = WIRE_REJECTED, .index = 12, .leader_age_ms = 13, .reason = "why"

static struct wire_frame frame;

static const struct wire_frame *parse(const struct bytes *written)
{
        ck_assert_int_eq(wire_frame_parse(written->data, written->size, written->size, &frame), WIRE_FRAME_READY);
        return &frame;
}

static void expect_refusals(const char *variant, uint8_t cause)
{
        struct wire_result result = { REFUSAL, .cause = cause, .token = 14, .holders = 1, .owner = TEXT("ann") };
        struct wire_page page = { REFUSAL, .cause = cause, .next_after = 14, .log_first = 15 };
        struct wire_piece piece = { REFUSAL, .cause = cause };
        struct bytes written = { 0 }, again = { 0 };
        struct bytes_reader rows;

        wire_write_result(&written, &result);
        ck_assert(wire_read_result(parse(&written), &result));
        wire_write_result(&again, &result);
        expect_both("WIRE_RESULT", variant, &written, &again);

        wire_write_page_end(&written, wire_write_page_begin(&written, WIRE_CHANGES, &page));
        ck_assert(wire_read_page(parse(&written), &page, &rows));
        wire_write_page_end(&again, wire_write_page_begin(&again, WIRE_CHANGES, &page));
        expect_both("WIRE_CHANGES", variant, &written, &again);

        wire_write_piece(&written, &piece);
        ck_assert(wire_read_piece(parse(&written), &piece));
        wire_write_piece(&again, &piece);
        expect_both("WIRE_PIECE", variant, &written, &again);
}

TEST(refusals_have_their_released_bytes)
{
        struct enum_value causes[ENUM_VALUES_MAX];
        size_t count = enum_read("include/dlock.h", "enum dlock_cause {", causes);

        formats_open("tests/formats/refusals.txt");
        expect_refusals("", DLOCK_CAUSE_NONE);
        expect_refusals("cause", DLOCK_CAUSE_LIMIT);
        for (size_t i = 0; i < count; i++)
                expect_bytes(causes[i].name, "",
                             &(struct bytes){ .data = &(uint8_t){ (uint8_t)causes[i].number }, .size = 1 });
        formats_close();
}

#include "unit/wire_kit.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/random.h"

struct bytes out;

void clear_out(void)
{
        bytes_done(&out);
}

struct client_id client_of(const char *text)
{
        struct client_id id = { 0 };

        ck_assert(client_id_set(&id, text, strlen(text)));
        return id;
}

struct lock_name name_of(const char *text)
{
        struct lock_name name = { 0 };

        ck_assert(lock_name_set(&name, text, strlen(text)));
        return name;
}

const struct wire_frame *only_frame(void)
{
        static struct wire_frame frame;

        ck_assert_int_eq(wire_frame_parse(out.data, out.size, LIMIT_CLIENT_PAGE_BYTES, &frame), WIRE_FRAME_READY);
        ck_assert_uint_eq(frame.total, out.size);
        return &frame;
}

bool reads_hello(const struct wire_frame *frame)
{
        struct wire_hello hello;

        return wire_read_hello(frame, &hello);
}

bool reads_welcome(const struct wire_frame *frame)
{
        struct wire_welcome welcome;

        return wire_read_welcome(frame, &welcome);
}

bool reads_refusal(const struct wire_frame *frame)
{
        struct wire_refusal refusal;

        return wire_read_refusal(frame, &refusal);
}

bool reads_request(const struct wire_frame *frame)
{
        struct wire_request request;

        return wire_read_request(frame, &request);
}

bool reads_result(const struct wire_frame *frame)
{
        struct wire_result result;

        return wire_read_result(frame, &result);
}

bool reads_state(const struct wire_frame *frame)
{
        struct wire_state state;

        return wire_read_state(frame, &state);
}

bool reads_piece(const struct wire_frame *frame)
{
        struct wire_piece piece;

        return wire_read_piece(frame, &piece);
}

bool reads_page(const struct wire_frame *frame)
{
        struct wire_page page;
        struct bytes_reader rows;

        if (!wire_read_page(frame, &page, &rows))
                return false;
        for (unsigned i = 0; i < page.count; i++) {
                struct wire_row row;
                struct wire_event event;
                struct wire_member member;
                struct wire_change change;

                if (frame->type == WIRE_ROWS      ? !wire_read_row(&rows, &row)
                    : frame->type == WIRE_EVENTS  ? !wire_read_event(&rows, &event)
                    : frame->type == WIRE_CHANGES ? !wire_read_change(&rows, &change)
                                                  : !wire_read_member(&rows, &member))
                        return false;
        }
        return bytes_reader_finished(&rows);
}

/* The copies end where the body ends, so that a sanitizer sees every step beyond. */
void expect_exact(frame_reader reads)
{
        struct wire_frame frame = *only_frame();

        for (size_t size = 0; size <= frame.body_size + 1; size++) {
                _cleanup_free_ uint8_t *body = calloc(1, size + 1);
                struct wire_frame cut = frame;

                memcpy(body, frame.body, MIN(size, frame.body_size));
                body = alloc_resized(body, size, 1);
                cut.body = body;
                cut.body_size = size;
                ck_assert_msg(reads(&cut) == (size == frame.body_size), "body of %zu bytes where %zu are right", size,
                              frame.body_size);
        }
}

void expect_types(frame_reader reads, const uint8_t *right, size_t count)
{
        struct wire_frame frame = *only_frame();

        for (unsigned type = 0; type < 256; type++) {
                bool expected = false;

                for (size_t i = 0; i < count; i++)
                        expected = expected || right[i] == type;
                frame.type = (uint8_t)type;
                if (!expected)
                        ck_assert_msg(!reads(&frame), "type %u", type);
        }
}

void expect_refused_with(frame_reader reads, size_t at, uint8_t value)
{
        struct wire_frame frame = *only_frame();
        uint8_t kept = out.data[WIRE_HEADER_BYTES + at];

        ck_assert(reads(&frame));
        out.data[WIRE_HEADER_BYTES + at] = value;
        ck_assert_msg(!reads(&frame), "byte %zu = %u", at, value);
        out.data[WIRE_HEADER_BYTES + at] = kept;
}

struct holder_view holder_of(const char *note)
{
        static struct bytes bytes;
        struct holder holder = { .host = "web1", .unit = "cron.service", .pid = 77 };

        (void)snprintf(holder.note, sizeof(holder.note), "%s", note);
        bytes_clear(&bytes);
        holder_put(&bytes, &holder);
        return (struct holder_view){ .data = bytes.data, .size = (uint16_t)bytes.size };
}

void expect_note(struct holder_view view, const char *note)
{
        struct holder holder;

        ck_assert(holder_get(view, &holder));
        ck_assert_str_eq(holder.note, note);
        ck_assert_str_eq(holder.unit, *note ? "cron.service" : "");
}

struct wire_request about_session(enum wire_type type)
{
        return (struct wire_request){ .type = type,
                                      .tag = 7,
                                      .deadline_ms = 1000,
                                      .handle = type == WIRE_RENEW ? (struct id128){ 0 } : id128_random(),
                                      .seq = type == WIRE_RENEW ? 0 : 3,
                                      .client = client_of("c"),
                                      .session = type == WIRE_OPEN ? 0 : 12,
                                      .ttl_ms = type == WIRE_CLOSE ? 0 : 30000,
                                      .delay_ms = type == WIRE_OPEN ? 700 : 0,
                                      .holder = type == WIRE_OPEN ? holder_of("worker")
                                                                  : (struct holder_view){ .size = 0 } };
}

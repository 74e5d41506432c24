/* The client protocol as bytes: frames, and how client and node greet each other. */
#include <check.h>
#include <string.h>

#include "base/os/random.h"
#include "unit/suite.h"
#include "unit/wire_kit.h"

FIXTURE(NULL, clear_out)

TEST(frame_is_taken_only_when_it_is_whole)
{
        struct wire_frame frame;
        struct wire_request request = { .type = WIRE_STATUS, .tag = 0x0102030405060708, .deadline_ms = 5 };

        wire_write_request(&out, &request);
        wire_write_request(&out, &request);
        ck_assert_uint_eq(out.size, 2 * (WIRE_HEADER_BYTES + 4));
        for (size_t size = 0; size < WIRE_HEADER_BYTES + 4; size++)
                ck_assert_int_eq(wire_frame_parse(out.data, size, LIMIT_CLIENT_REQUEST_BYTES, &frame), WIRE_FRAME_INCOMPLETE);
        ck_assert_int_eq(wire_frame_parse(out.data, out.size, LIMIT_CLIENT_REQUEST_BYTES, &frame), WIRE_FRAME_READY);
        ck_assert_uint_eq(frame.type, WIRE_STATUS);
        ck_assert_uint_eq(frame.tag, 0x0102030405060708);
        ck_assert_uint_eq(frame.body_size, 4);
        ck_assert_uint_eq(frame.total, WIRE_HEADER_BYTES + 4);
}

TEST(frame_layout_is_little_endian_and_fixed)
{
        static const uint8_t expected[] = { 13, 0, 0, 0, 7, 8, 7, 6, 5, 4, 3, 2, 1, 0x10, 0x27, 0, 0 };

        wire_write_request(&out, &(struct wire_request){ .type = WIRE_STATUS, .tag = 0x0102030405060708, .deadline_ms = 10000 });
        ck_assert_uint_eq(out.size, sizeof(expected));
        ck_assert_mem_eq(out.data, expected, sizeof(expected));
}

TEST(frame_that_is_too_long_is_known_by_its_length_alone)
{
        struct wire_frame frame;
        uint8_t head[4] = { 0 };

        for (unsigned shift = 0; shift < 32; shift++) {
                uint32_t length = UINT32_C(1) << shift;

                for (unsigned i = 0; i < 4; i++)
                        head[i] = (uint8_t)(length >> (8 * i));
                ck_assert_int_eq(wire_frame_parse(head, 4, 4096, &frame),
                                 length < 9 ? WIRE_FRAME_MALFORMED : length > 4092 ? WIRE_FRAME_TOO_LONG : WIRE_FRAME_INCOMPLETE);
        }
        memcpy(head, "\xff\xff\xff\xff", 4);
        ck_assert_int_eq(wire_frame_parse(head, 4, 4096, &frame), WIRE_FRAME_TOO_LONG);
        memcpy(head, "\xfc\x0f\0\0", 4);
        ck_assert_int_eq(wire_frame_parse(head, 4, 4096, &frame), WIRE_FRAME_INCOMPLETE);
        memcpy(head, "\xfd\x0f\0\0", 4);
        ck_assert_int_eq(wire_frame_parse(head, 4, 4096, &frame), WIRE_FRAME_TOO_LONG);
}

TEST(frame_shorter_than_type_and_tag_is_malformed)
{
        struct wire_frame frame;

        for (uint8_t length = 0; length < 9; length++)
                ck_assert_int_eq(wire_frame_parse((const uint8_t[]){ length, 0, 0, 0 }, 4, 4096, &frame), WIRE_FRAME_MALFORMED);
}

TEST(hello_is_read_as_written)
{
        struct wire_hello hello = { .version_min = 6, .version_max = 6, .cluster = id128_random(), .client = client_of("backup@host"), .pid = 0x10203 }, seen;

        wire_write_hello(&out, &hello);
        ck_assert(wire_read_hello(only_frame(), &seen));
        ck_assert_uint_eq(seen.version_min, 6);
        ck_assert_uint_eq(seen.version_max, 6);
        ck_assert(id128_equal(seen.cluster, hello.cluster));
        ck_assert_str_eq(seen.client.text, "backup@host");
        ck_assert(!seen.assign);
        ck_assert_uint_eq(seen.pid, 0x10203);
        expect_exact(reads_hello);
        expect_types(reads_hello, (const uint8_t[]){ WIRE_HELLO }, 1);
        expect_refused_with(reads_hello, out.size - WIRE_HEADER_BYTES - 5, 2);        /* neither yes nor no */
        expect_refused_with(reads_hello, out.size - WIRE_HEADER_BYTES - 5, 1);        /* an id, and wants one */
        expect_refused_with(reads_hello, 0, 0);                                       /* version 0 */
        expect_refused_with(reads_hello, 0, 7);                                       /* a range that is none */
        expect_refused_with(reads_hello, 21, ' ');                                    /* no client id has spaces */
        expect_refused_with(reads_hello, 21, '\n');
        expect_refused_with(reads_hello, 20, 65);
        out.data[5] = 1;                                                              /* a hello has no tag */
        ck_assert(!wire_read_hello(only_frame(), &seen));
}

TEST(hello_may_ask_for_an_id)
{
        struct wire_hello hello = { .version_min = 6, .version_max = 6, .assign = true }, seen;

        wire_write_hello(&out, &hello);
        ck_assert(wire_read_hello(only_frame(), &seen));
        ck_assert(seen.assign);
        ck_assert_uint_eq(seen.client.size, 0);
        expect_exact(reads_hello);
}

TEST(hello_of_a_newer_client_may_be_longer)
{
        struct wire_hello hello = { .version_min = 6, .version_max = WIRE_VERSION_MAX + 1 }, seen;

        wire_write_hello(&out, &hello);
        bytes_put(&out, "more to say", 11);
        bytes_set_u32(&out, 0, (uint32_t)out.size - 4);
        ck_assert(wire_read_hello(only_frame(), &seen));
        ck_assert_uint_eq(seen.version_max, WIRE_VERSION_MAX + 1);
}

TEST(welcome_is_read_as_written)
{
        struct wire_welcome welcome = { .version = 6, .cluster = id128_random(), .client = client_of("me"), .node = "follower-1" }, seen;

        wire_write_welcome(&out, &welcome);
        ck_assert(wire_read_welcome(only_frame(), &seen));
        ck_assert_uint_eq(seen.version, 6);
        ck_assert(id128_equal(seen.cluster, welcome.cluster));
        ck_assert_str_eq(seen.client.text, "me");
        ck_assert_str_eq(seen.node, "follower-1");
        expect_exact(reads_welcome);
        expect_types(reads_welcome, (const uint8_t[]){ WIRE_WELCOME }, 1);
        expect_refused_with(reads_welcome, 0, WIRE_VERSION_MIN - 1);
        expect_refused_with(reads_welcome, 0, WIRE_VERSION_MAX + 1);
        expect_refused_with(reads_welcome, 22, 0x1b);             /* an escape in the node's name */
        expect_refused_with(reads_welcome, 22, ' ');
}

TEST(refusal_is_read_as_written)
{
        struct wire_refusal refusal = { .code = WIRE_REFUSAL_STOPPING, .cluster = id128_random(), .reason = "this node is stopping" }, seen;

        wire_write_refusal(&out, &refusal);
        ck_assert(wire_read_refusal(only_frame(), &seen));
        ck_assert_int_eq(seen.code, WIRE_REFUSAL_STOPPING);
        ck_assert(id128_equal(seen.cluster, refusal.cluster));
        ck_assert_str_eq(seen.reason, refusal.reason);
        expect_exact(reads_refusal);
        expect_types(reads_refusal, (const uint8_t[]){ WIRE_REFUSAL }, 1);
        expect_refused_with(reads_refusal, 0, 0);
        expect_refused_with(reads_refusal, 0, 6);
        expect_refused_with(reads_refusal, 18, 0x9b);
        expect_refused_with(reads_refusal, 18, '\n');
}

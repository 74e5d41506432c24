/* The state of a hold in the client protocol. */
#include <stdio.h>
#include <string.h>

#include "unit/suite.h"
#include "unit/wire_kit.h"

static struct bytes holder_bytes;

static struct holder_view with_state(const char *state)
{
        struct holder holder = { .note = "n" };

        (void)snprintf(holder.state, sizeof(holder.state), "%s", state);
        bytes_clear(&holder_bytes);
        holder_put(&holder_bytes, &holder);
        return (struct holder_view){ .data = holder_bytes.data, .size = (uint16_t)holder_bytes.size };
}

static void write_request(enum wire_type type, const char *state)
{
        bytes_clear(&out);
        wire_write_request(&out, &(struct wire_request){ .type = type,
                                                         .name = name_of("x"),
                                                         .token = 5,
                                                         .ttl_ms = 1000,
                                                         .user = { .size = 5, .text = "uid:9" },
                                                         .holder = with_state(state) });
}

FIXTURE(clear_out, clear_out)

TEST(preempt_and_change_carry_a_clean_state)
{
        static const enum wire_type types[] = { WIRE_PREEMPT, WIRE_SET_STATE };
        struct wire_request seen;
        struct holder holder;

        for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
                write_request(types[i], "running");
                ck_assert(wire_read_request(only_frame(), &seen) && holder_get(seen.holder, &holder));
                ck_assert_str_eq(holder.state, "running");
                expect_exact(reads_request);
                expect_refused_with(reads_request, only_frame()->body_size - 1, '\n');
        }
}

/* Nothing would take it out of their entries, and older members would stop at them. */
TEST(other_requests_with_a_state_are_malformed)
{
        static const enum wire_type types[] = { WIRE_OPEN, WIRE_BREAK, WIRE_NOTE, WIRE_EVICT, WIRE_RESET_PERIOD };

        for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
                write_request(types[i], "");
                ck_assert(reads_request(only_frame()));
                write_request(types[i], "running");
                ck_assert(!reads_request(only_frame()));
        }
}

TEST(holder_without_its_state_is_that_of_older_versions)
{
        static const uint8_t old[] = { 1, 1, 'n', 0, 0, 0, 0, 0, 0 };
        struct holder_view view = holder_view_without_state(with_state("running"));
        struct holder holder;

        ck_assert_uint_eq(view.size, sizeof(old));
        ck_assert_mem_eq(view.data, old, sizeof(old));
        /* An empty state has no second spelling. */
        holder_bytes.data[view.size++] = 0;
        ck_assert(!holder_get(view, &holder));
}

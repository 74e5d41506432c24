/* Since when a session is silent, and which rows keep that (SAFETY.md T4). */
#include "base/text.h"
#include "lock/record.h"
#include "lock/roll_call.h"
#include "unit/suite.h"

static struct lock_table *table;
static uint64_t last_index;

/* The entry with index N has the cluster time N seconds. */
static struct lock_moment next_moment(void)
{
        last_index++;
        return (struct lock_moment){ .index = last_index, .cluster_ms = 1000 * last_index };
}

static uint64_t apply(struct lock_change change)
{
        const struct lock_moment moment = next_moment();

        ck_assert(client_id_set(&change.client, "ann", 3));
        ck_assert(principal_set(&change.principal, "uid:1", 5));
        change.handle.bytes[0] = 1;
        change.seq = moment.index;
        lock_table_apply(table, &moment, &change);
        return moment.index;
}

static uint64_t open_session(void)
{
        return apply((struct lock_change){ .kind = LOCK_CHANGE_OPEN, .ttl_ms = 5000 });
}

/* Returns its cluster time. */
static uint64_t call_roll(void)
{
        const struct lock_moment moment = next_moment();

        lock_table_apply_roll_call(table, &moment);
        return moment.cluster_ms;
}

static void renew(uint64_t session)
{
        const struct lock_moment moment = next_moment();

        lock_table_apply_renewals(table, &moment, &(struct lock_renewals){ .count = 1, .sessions = { session } });
}

/* Returns 0 if the session is not silent. */
static uint64_t silent_since_ms(uint64_t session)
{
        uint64_t since_ms = 0;

        (void)lock_table_find_silence(table, session, &since_ms);
        return since_ms;
}

static size_t count_roll_calls_below(const struct roll_call_record *call)
{
        if (!call)
                return 0;
        return 1 + count_roll_calls_below(RB_LEFT(call, node)) + count_roll_calls_below(RB_RIGHT(call, node));
}

static size_t count_roll_calls(void)
{
        return count_roll_calls_below(RB_ROOT(&table->roll_calls));
}

static void drop_images(void)
{
        struct lock_image image = { 0 };

        while (lock_table_take_image(table, &image))
                continue;
        bytes_done(&image.body);
}

static void setup(void)
{
        table = lock_table_new();
        last_index = 0;
}

static void teardown(void)
{
        table = lock_table_free(table);
}

FIXTURE(setup, teardown)

TEST(session_is_silent_since_the_first_roll_call_after_its_last_entry)
{
        const uint64_t dead = open_session(), alive = open_session();

        ck_assert_uint_eq(silent_since_ms(dead), 0);
        const uint64_t first_ms = call_roll();
        const uint64_t young = open_session();

        renew(alive);
        ck_assert_uint_eq(silent_since_ms(alive), 0);
        ck_assert_uint_eq(silent_since_ms(young), 0);
        const uint64_t second_ms = call_roll();

        ck_assert_uint_eq(silent_since_ms(dead), first_ms);
        ck_assert_uint_eq(silent_since_ms(alive), second_ms);
        ck_assert_uint_eq(silent_since_ms(young), second_ms);
}

TEST(renewal_of_a_session_that_has_gone_changes_nothing)
{
        const uint64_t session = open_session();

        (void)apply((struct lock_change){ .kind = LOCK_CHANGE_CLOSE, .session = session });
        drop_images();
        renew(session);
        ck_assert_uint_eq(lock_table_dirty_count(table), 0);
}

TEST(table_keeps_only_the_roll_calls_that_a_session_needs)
{
        const uint64_t dead = open_session(), alive = open_session();
        const uint64_t first_ms = call_roll();

        for (unsigned term = 0; term < 1000; term++) {
                renew(alive);
                (void)call_roll();
        }
        ck_assert_uint_eq(count_roll_calls(), 2);
        ck_assert_uint_eq(silent_since_ms(dead), first_ms);
}

TEST(each_of_many_terms_can_have_a_silent_session_and_no_entry_changes_too_many_rows)
{
        uint64_t sessions[1000], called_ms[ARRAY_SIZE(sessions)];

        for (size_t i = 0; i < ARRAY_SIZE(sessions); i++) {
                sessions[i] = open_session();
                called_ms[i] = call_roll();
        }
        for (size_t i = 0; i < ARRAY_SIZE(sessions); i++) {
                ck_assert_uint_eq(silent_since_ms(sessions[i]), called_ms[i]);
                renew(sessions[i]);
        }
        for (unsigned term = 0; term < 4; term++) {
                drop_images();
                (void)call_roll();
                ck_assert_uint_le(lock_table_dirty_count(table), LIMIT_ENTRY_RECORDS);
        }
        ck_assert_uint_eq(count_roll_calls(), 2);
}

static void expect_row(const struct lock_image *image, const char *key, const char *expected_hex)
{
        char hex[256] = "";

        if (strcmp(image->key, key) != 0)
                return;
        for (size_t i = 0; i < image->body.size; i++)
                text_add(hex, sizeof(hex), "%02x", image->body.data[i]);
        ck_assert_str_eq(hex, expected_hex);
}

/* Version 1.11.0 stores these bytes, so they never change. */
TEST(rows_have_their_released_bytes_and_keep_the_silence)
{
        const uint64_t dead = open_session(), alive = open_session();
        const uint64_t first_ms = call_roll();
        struct lock_table *loaded = lock_table_new();
        struct lock_image row = { 0 };

        renew(alive);
        while (lock_table_take_image(table, &row)) {
                expect_row(&row, "roll call 3", "010300000000000000b80b000000000000");
                expect_row(&row, "2",
                           "01020000000000000003616e6e057569643a31881300000000000000d007000000000000"
                           "000000000000000000000400000000000000");
                ck_assert(lock_table_load(loaded, row.kind, row.key, row.label, row.number, row.body.data,
                                          row.body.size));
        }
        bytes_done(&row.body);
        ck_assert(lock_table_load_finish(loaded));
        ck_assert_uint_eq(lock_table_sum(loaded), lock_table_sum(table));
        (void)lock_table_free(table);
        table = loaded;
        ck_assert_uint_eq(silent_since_ms(dead), first_ms);
        ck_assert_uint_eq(silent_since_ms(alive), 0);
}

TEST(body_of_renewals_has_whole_sessions_and_a_limit)
{
        static const uint8_t body[8 * (LIMIT_ENTRY_RECORDS + 1)];
        struct lock_renewals renewals;

        ck_assert(lock_renewals_get(body, 0, &renewals));
        ck_assert(!lock_renewals_get(body, 9, &renewals));
        ck_assert(!lock_renewals_get(body, sizeof(body), &renewals));
        ck_assert(lock_renewals_get(body, sizeof(body) - 8, &renewals));
        ck_assert_uint_eq(renewals.count, LIMIT_ENTRY_RECORDS);
}

/* The lock room as bytes: the entries of the log, and the images that a table is loaded from. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define NAME .name = { .size = 1, .text = "a" }

FIXTURE(lock_setup, lock_teardown)

/* --- entries --- */

/* Adds what every change of its kind has. */
static struct lock_change filled(struct lock_change change)
{
        change.client = client_of("alice");
        change.principal = principal_of("uid:1");
        if (change.kind == LOCK_CHANGE_EVICT)
                change.evicted = principal_of("uid:2");
        if (!lock_change_is_leaders(change.kind)) {
                change.handle.bytes[0] = 1;
                change.seq = 7;
        }
        return change;
}

static const struct lock_change well_formed[] = {
        { LOCK_CHANGE_PREEMPT, NAME },
        { LOCK_CHANGE_PREEMPT, NAME, .slots = 2 },
        { LOCK_CHANGE_PREEMPT, NAME, .ttl_ms = 5000 },
        { LOCK_CHANGE_PREEMPT, NAME, .ttl_ms = 5000, .delay_ms = LIMIT_DELAY_MS },
        { LOCK_CHANGE_OPEN, .ttl_ms = 5000 },
        { LOCK_CHANGE_CLOSE, .session = 77 },
        { LOCK_CHANGE_EXPIRE, .session = 77 },
        { LOCK_CHANGE_WAIT, NAME, .ttl_ms = 5000 },
        { LOCK_CHANGE_LEAVE, NAME, .token = 9 },
        { LOCK_CHANGE_KEEP, NAME, .token = 9 },
        { LOCK_CHANGE_GRANT, NAME },
        { LOCK_CHANGE_BREAK, NAME, .token = 9 },
        { LOCK_CHANGE_BEGIN, NAME, .token = 9, .period_ms = 72000000 },
        { LOCK_CHANGE_EVICT, .session = 7 },
        { LOCK_CHANGE_EVICT, .token = 7 },
        { LOCK_CHANGE_EVICT, NAME, .token = 7 },
        { LOCK_CHANGE_RESET_PERIOD, NAME, .token = 7 },
};

TEST_LOOP(change_reads_back_whole_and_not_in_part, 0, ARRAY_SIZE(well_formed))
{
        const struct lock_change change = filled(well_formed[_i]);
        struct lock_change sent = change, back;
        struct bytes bytes = { 0 };

        /* An entry has only the fields of its kind. */
        if (lock_change_ends(change.kind))
                sent.ttl_ms = 5000;
        if (change.kind == LOCK_CHANGE_OPEN)
                sent.session = 77;
        lock_change_put(&bytes, &sent);
        ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back));
        ck_assert(id128_equal(back.handle, change.handle) && back.seq == change.seq);
        ck_assert(lock_name_equal(&back.name, &change.name) && client_id_equal(&back.client, &change.client));
        ck_assert(principal_equal(&back.principal, &change.principal));
        ck_assert(principal_equal(&back.evicted, &change.evicted));
        ck_assert(back.token == change.token && back.session == change.session && back.slots == change.slots);
        ck_assert(back.ttl_ms == change.ttl_ms && back.delay_ms == change.delay_ms);
        ck_assert(back.period_ms == change.period_ms);
        for (size_t size = 0; size < bytes.size; size++)
                ck_assert(!lock_change_get(change.kind, bytes.data, size, &back));
        bytes_put_u8(&bytes, 0);
        ck_assert(!lock_change_get(change.kind, bytes.data, bytes.size, &back));
        bytes_done(&bytes);
}

static const struct lock_change malformed[] = {
        { LOCK_CHANGE_PREEMPT, NAME, .session = 5, .ttl_ms = 5000 },
        { LOCK_CHANGE_PREEMPT, NAME, .ttl_ms = 5000, .delay_ms = LIMIT_DELAY_MS + 1 },
        { LOCK_CHANGE_PREEMPT, NAME, .delay_ms = 1 },
        { LOCK_CHANGE_PREEMPT, NAME, .slots = 1 },
        { LOCK_CHANGE_PREEMPT, NAME, .slots = LIMIT_SLOTS + 1 },
        { LOCK_CHANGE_PREEMPT, NAME, .slots = SLOTS_SHARED - 1 },
        { LOCK_CHANGE_OPEN, .ttl_ms = LIMIT_TTL_MIN_MS - 1 },
        { LOCK_CHANGE_OPEN, .ttl_ms = LIMIT_TTL_MS + 1 },
        /* Nobody waits without a session. */
        { LOCK_CHANGE_WAIT, NAME },
        /* An eviction names one thing. */
        { .kind = LOCK_CHANGE_EVICT },
        { LOCK_CHANGE_EVICT, .session = 7, .token = 7 },
        { LOCK_CHANGE_EVICT, NAME, .session = 7 },
        /* A reset names one grant, and is no request. */
        { LOCK_CHANGE_RESET_PERIOD, NAME },
        { LOCK_CHANGE_RESET_PERIOD, NAME, .token = 7, .seq = 1 },
};

TEST_LOOP(malformed_change_is_refused, 0, ARRAY_SIZE(malformed))
{
        struct lock_change change = filled(malformed[_i]), back;
        struct bytes bytes = { 0 };

        lock_change_put(&bytes, &change);
        ck_assert(!lock_change_get(change.kind, bytes.data, bytes.size, &back));
        bytes_done(&bytes);
}

TEST(begin_and_release_tell_of_the_run_and_older_versions_say_nothing)
{
        struct lock_change change = filled((struct lock_change){ LOCK_CHANGE_RELEASE, NAME, .token = 9 }), back;
        struct bytes bytes = { 0 };
        size_t size;

        lock_change_put(&bytes, &change);
        size = bytes.size;
        bytes_clear(&bytes);
        change.run = RUN_UNUSED;
        lock_change_put(&bytes, &change);
        ck_assert_uint_eq(bytes.size, size + 2);
        ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back) && back.run == RUN_UNUSED);
        ck_assert(lock_change_get(change.kind, bytes.data, size, &back) && back.run == 0);
        memset(bytes.data + size, 0, 2); /* nothing, said in so many words */
        ck_assert(!lock_change_get(change.kind, bytes.data, bytes.size, &back));
        for (uint64_t period_ms = 0; period_ms <= LIMIT_PERIOD_MIN_MS; period_ms += LIMIT_PERIOD_MIN_MS) {
                bytes_clear(&bytes);
                change.kind = LOCK_CHANGE_BEGIN;
                change.run = 5; /* of a later version */
                change.period_ms = period_ms;
                lock_change_put(&bytes, &change);
                ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back) == (period_ms != 0));
        }
        ck_assert(back.run == 5 && back.period_ms == LIMIT_PERIOD_MIN_MS && back.token == 9);
        bytes_done(&bytes);
}

/* --- images --- */

TEST(images_of_all_that_is_dirty_make_an_equal_table)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "alice", "a");
        struct bytes bytes = { 0 };
        struct lock_view view;
        struct holder holder;

        holder_put(&bytes, &(struct holder){ .host = "h", .pid = 1, .note = "alice" });
        request.holder = (struct holder_view){ .data = bytes.data, .size = (uint16_t)bytes.size };
        (void)make(request);
        (void)give_back("bob", "b", hold("bob", "b"));
        restart();
        ck_assert_uint_eq(lock_table_lock_count(table), 1);
        ck_assert_uint_eq(lock_table_client_count(table), 2);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_RESULTS), 3);
        ck_assert(lock_table_find(table, &request.name, &view) && !is_owned("b"));
        ck_assert_str_eq(view.principal, "uid:1");
        ck_assert(holder_get(view.holder, &holder));
        ck_assert_str_eq(holder.note, "alice");
        ck_assert_str_eq(holder.host, "h");
        ck_assert_str_eq(holder.unit, "");
        ck_assert_uint_eq(holder.pid, 1);

        /* It goes on as the first would: a retry, and the next grant. */
        ck_assert_int_eq(decide(request).outcome, LOCK_REPEATED);
        ck_assert_int_eq(decide(request_of(LOCK_CHANGE_PREEMPT, "bob", "a")).outcome, LOCK_HELD);
        bytes_done(&bytes);
}

static bool loads_alone(const struct lock_image *image, const char *key, uint64_t number, size_t size)
{
        struct lock_table *other = lock_table_new();
        bool loaded = lock_table_load(other, image->kind, key, image->label, number, image->body.data, size);

        lock_table_free(other);
        return loaded;
}

TEST(image_that_was_tampered_with_is_refused)
{
        struct lock_table *other = lock_table_new();
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };

        (void)hold("alice", "a");
        (void)wait_for("bob", "a");
        (void)open_session("alice", 5000);
        while (lock_table_take_image(table, &image)) {
                ck_assert(!loads_alone(&image, "99", image.number, image.body.size));
                ck_assert(!loads_alone(&image, image.key, image.number + 1, image.body.size));
                for (size_t size = 0; size < image.body.size; size++)
                        ck_assert(!loads_alone(&image, image.key, image.number, size));
                /* It loads once. */
                ck_assert(load_image(other, &image, image.body.size));
                ck_assert(!load_image(other, &image, image.body.size));
        }
        bytes_done(&image.body);
        lock_table_free(other);
}

/* Takes all images, and loads those that are not of KIND. */
static bool loads_without(enum lock_image_kind kind)
{
        struct lock_table *other = lock_table_new();
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };
        bool whole;

        while (lock_table_take_image(table, &image))
                ck_assert(image.kind == kind || load_image(other, &image, image.body.size));
        whole = lock_table_load_finish(other);
        lock_table_free(other);
        bytes_done(&image.body);
        return whole;
}

TEST_LOOP(lease_without_one_of_its_records_is_refused, 0, 3)
{
        (void)make(lease_of("alice", "a", 5000));
        ck_assert(!loads_without(_i == 0 ? LOCK_IMAGE_SESSION : _i == 1 ? LOCK_IMAGE_LOCK : LOCK_IMAGE_CLIENT));
}

TEST_LOOP(lock_without_its_owner_and_waiter_without_its_session_are_refused, 0, 2)
{
        (void)hold("alice", "a");
        if (_i)
                (void)wait_for("bob", "a");
        ck_assert(!loads_without(_i ? LOCK_IMAGE_SESSION : LOCK_IMAGE_CLIENT));
}

/* The load takes linear time, although each waiter makes the table look at the period of the lock. */
TEST(long_queue_of_those_who_want_it_once_in_a_period_comes_back_at_once)
{
        struct lock_request job = lease_of("alice", "a", 5000);
        struct lock_change wait = { .kind = LOCK_CHANGE_WAIT, .seq = 1, .ttl_ms = 5000, .period_ms = 1000 };
        uint64_t index;

        job.period_ms = LIMIT_PERIOD_MS;
        (void)make(job);
        wait.client = job.client;
        wait.principal = job.principal;
        wait.name = job.name;
        for (index = 1000; index < 41000; index++) {
                memcpy(wait.handle.bytes, &index, sizeof(index));
                apply(index, &wait);
        }
        restart();
        ck_assert_uint_eq(queue_length("a"), 40000);
}

/* The lock room: waiters and their entries as bytes, and queues that come back from the disk. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "unit/queue_kit.h"
#include "unit/suite.h"

FIXTURE(lock_setup, lock_teardown)

TEST(queue_comes_back_from_the_disk_in_its_order)
{
        uint64_t token = hold("alice", "a"), session = open_session("eve", 5000);
        struct lock_table *other = lock_table_new(), *mine = table;
        struct lock_request request;
        char client[8];

        for (unsigned i = 0; i < 12; i++) {
                (void)snprintf(client, sizeof(client), "c%u", i);
                (void)wait_for(client, "a");
        }
        request = in_session("eve", "a", session);
        request.wait = true;
        (void)make(&request);
        load_all(table, other);
        table = other;
        for (unsigned i = 0; i < 12; i++) {
                (void)snprintf(client, sizeof(client), "c%u", i);
                token = give_up(i == 0 ? "alice" : (const char *)memcpy((char[8]){ 0 }, client, sizeof(client)), "a", token);
                break;
        }
        expect_owner("a", "c0", token);
        ck_assert_uint_eq(queue_length("a"), 12);
        expire(session, "eve");
        ck_assert_uint_eq(queue_length("a"), 11);
        table = mine;
        lock_table_free(other);
}

/* The time that it takes grows with them, not with their square: all came after the period that they ask for, and what is remembered of it is looked at. */
TEST(long_queue_of_those_who_want_it_once_in_a_period_comes_back_at_once)
{
        struct lock_table *other = lock_table_new();
        struct lock_request job = lease_of("alice", "a", 5000);
        struct lock_change wait = { .kind = LOCK_CHANGE_WAIT, .seq = 1, .ttl_ms = 5000, .period_ms = 1000 };
        uint64_t index;

        job.period_ms = LIMIT_PERIOD_MS;
        (void)make(&job);
        wait.client = job.client;
        wait.principal = job.principal;
        wait.name = job.name;
        for (index = 1000; index < 41000; index++) {
                memcpy(wait.handle.bytes, &index, sizeof(index));
                apply(index, &wait);
        }
        load_all(table, other);
        ck_assert_uint_eq(lock_table_queue_length(other, &job.name), 40000);
        lock_table_free(other);
}

TEST(waiter_that_was_tampered_with_is_refused)
{
        struct lock_table *other = lock_table_new();
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };
        unsigned refused = 0;

        hold("alice", "a");
        (void)wait_for("bob", "a");
        while (lock_table_take_image(table, &image)) {
                bool is_session = image.kind == LOCK_IMAGE_SESSION;

                if (image.kind == LOCK_IMAGE_WAITER) {
                        refused += !lock_table_load(other, image.kind, image.key, image.label, image.number, image.body.data, image.body.size - 1);
                        refused += !lock_table_load(other, image.kind, "99", image.label, image.number, image.body.data, image.body.size);
                } else if (!is_session) {
                        ck_assert(lock_table_load(other, image.kind, image.key, image.label, image.number, image.body.data, image.body.size));
                }
        }
        ck_assert_uint_eq(refused, 2);
        bytes_done(&image.body);
        ck_assert(!lock_table_load_finish(other));   /* its session is missing */
        lock_table_free(other);
}

TEST_LOOP(changes_read_back_whole_and_not_in_part, 0, 6)
{
        static const enum lock_change_kind kinds[] = { LOCK_CHANGE_WAIT, LOCK_CHANGE_LEAVE, LOCK_CHANGE_KEEP, LOCK_CHANGE_GRANT, LOCK_CHANGE_BREAK, LOCK_CHANGE_BEGIN };
        struct lock_change change = { .kind = kinds[_i], .seq = kinds[_i] == LOCK_CHANGE_GRANT ? 0 : 7 }, back;
        struct bytes bytes = { 0 };

        if (kinds[_i] != LOCK_CHANGE_GRANT)
                change.handle.bytes[0] = 1;
        ck_assert(client_id_set(&change.client, "bob", 3));
        ck_assert(principal_set(&change.principal, "uid:1", 5));
        ck_assert(lock_name_set(&change.name, "a", 1));
        change.ttl_ms = kinds[_i] == LOCK_CHANGE_WAIT ? 5000 : 0;
        change.token = kinds[_i] == LOCK_CHANGE_LEAVE || kinds[_i] == LOCK_CHANGE_KEEP || kinds[_i] == LOCK_CHANGE_BREAK || kinds[_i] == LOCK_CHANGE_BEGIN ? 9 : 0;
        change.period_ms = kinds[_i] == LOCK_CHANGE_BEGIN ? 72000000 : 0;
        lock_change_put(&bytes, &change);
        ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back));
        ck_assert_uint_eq(back.token, change.token);
        ck_assert_uint_eq(back.ttl_ms, change.ttl_ms);
        for (size_t size = 0; size < bytes.size; size++)
                ck_assert(!lock_change_get(change.kind, bytes.data, size, &back));
        /* Nobody waits without a session. */
        bytes_clear(&bytes);
        change.ttl_ms = 0;
        lock_change_put(&bytes, &change);
        ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back) == (change.kind != LOCK_CHANGE_WAIT));
        bytes_done(&bytes);
}

TEST(begin_and_release_tell_of_the_run_and_older_versions_say_nothing)
{
        struct lock_change change = { .kind = LOCK_CHANGE_RELEASE, .seq = 7, .token = 9 }, back;
        struct bytes bytes = { 0 };
        size_t size;

        change.handle.bytes[0] = 1;
        ck_assert(client_id_set(&change.client, "bob", 3));
        ck_assert(principal_set(&change.principal, "uid:1", 5));
        ck_assert(lock_name_set(&change.name, "a", 1));
        lock_change_put(&bytes, &change);
        size = bytes.size;
        bytes_clear(&bytes);
        change.run = RUN_IN_VAIN;
        lock_change_put(&bytes, &change);
        ck_assert_uint_eq(bytes.size, size + 2);
        ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back) && back.run == RUN_IN_VAIN);
        ck_assert(lock_change_get(change.kind, bytes.data, size, &back) && back.run == 0);
        memset(bytes.data + size, 0, 2);     /* nothing, said in so many words */
        ck_assert(!lock_change_get(change.kind, bytes.data, bytes.size, &back));
        for (uint64_t period_ms = 0; period_ms <= LIMIT_PERIOD_MIN_MS; period_ms += LIMIT_PERIOD_MIN_MS) {
                bytes_clear(&bytes);
                change.kind = LOCK_CHANGE_BEGIN;
                change.run = 5;              /* of a later version */
                change.period_ms = period_ms;
                lock_change_put(&bytes, &change);
                ck_assert(lock_change_get(change.kind, bytes.data, bytes.size, &back) == (period_ms != 0));
        }
        ck_assert(back.run == 5 && back.period_ms == LIMIT_PERIOD_MIN_MS && back.token == 9);
        bytes_done(&bytes);
}

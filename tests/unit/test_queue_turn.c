/* The lock room: waiters who may have a lock only after some time, and whom the leader then lets in. */
#include <check.h>
#include <stdio.h>

#include "unit/queue_kit.h"
#include "unit/suite.h"

FIXTURE(lock_setup, lock_teardown)

/* cluster time is ten times the index */
TEST(who_comes_too_soon_is_passed_over_until_its_period_is_over)
{
        uint64_t token = hold("alice", "a"), bob;
        struct lock_request wait = wait_of("bob", "a", 5000);
        struct lock_waiter_view waiter;
        const uint64_t *settled;

        wait.period_ms = 1000;
        bob = make(&wait);
        wait = wait_of("cid", "a", 5000);
        wait.period_ms = 1000;
        (void)make(&wait);
        token = give_up("alice", "a", token);
        expect_owner("a", "bob", token);
        ck_assert_uint_eq(lock_table_settled(table, &settled), 1);
        ck_assert_uint_eq(settled[0], bob);
        give_up("bob", "a", token);
        ck_assert(!is_owned("a"));
        ck_assert_uint_eq(queue_length("a"), 1);
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_uint_eq(waiter.id, 0);
        /* Whoever just wants it is not kept from it. */
        token = hold("dan", "a");
        ck_assert(!lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        give_up("dan", "a", token);
        ck_assert(lock_table_next_held_up(table, NULL, token * 10 + 2000, &waiter));
        ck_assert_uint_ne(waiter.id, 0);
        ck_assert_str_eq(waiter.client, "cid");
        ck_assert(!lock_table_next_held_up(table, &(struct lock_name){ .size = 1, .text = "a" }, token * 10 + 2000, &waiter));
}

/* The leader looks at so many at a time. */
TEST(queue_of_which_somebody_may_be_let_in_is_before_those_that_wait_for_a_time)
{
        uint64_t writer = hold("alice", "z"), token;
        struct lock_request wait;
        struct lock_waiter_view waiter;
        char name[16];

        for (unsigned i = 0; i < 20; i++) {
                (void)snprintf(name, sizeof(name), "n%u", i);
                wait = lease_of("dan", name, 5000);
                wait.delay_ms = 60000;
                token = make(&wait);
                wait = wait_of("bob", name, 5000);
                (void)make(&wait);
                expire(token, "dan");
        }
        for (unsigned i = 0; i < 2; i++) {
                wait = wait_of("cid", "z", 5000);
                wait.slots = SLOTS_SHARED;
                (void)make(&wait);
        }
        give_up("alice", "z", writer);
        ck_assert(lock_table_take_due(table));
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_str_eq(waiter.name, "z");
        ck_assert_uint_ne(waiter.id, 0);
}

/* Else one index would be the token of bob's hold and the id of cid's waiter, and a release of one would end both. */
TEST(who_comes_lets_nobody_in_who_was_there_before)
{
        uint64_t token = hold("alice", "a"), cid;
        struct lock_request wait = wait_of("bob", "a", 5000);
        struct lock_waiter_view waiter;
        struct lock_change grant = { .kind = LOCK_CHANGE_GRANT };

        lock_table_be_quiet(table, 60);
        (void)make(&wait);
        give_up("alice", "a", token);
        ck_assert(!is_owned("a"));
        index_next = 7;
        cid = wait_for("cid", "a");
        ck_assert(!is_owned("a"));
        ck_assert_uint_eq(queue_length("a"), 2);
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_str_eq(waiter.client, "bob");
        ck_assert(client_id_set(&grant.client, "bob", 3) && principal_set(&grant.principal, "uid:1", 5) && lock_name_set(&grant.name, "a", 1));
        apply(index_next++, &grant);
        expect_owner("a", "bob", cid + 1);
        ck_assert(!lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
}

/* The time has passed that kept it from the lock, and the leader has not said so yet. */
TEST(try_does_not_get_in_between_when_the_turn_of_who_waits_has_come)
{
        uint64_t token = hold("alice", "a");
        struct lock_request request = wait_of("bob", "a", 5000);

        lock_table_be_quiet(table, 1000);
        (void)make(&request);
        give_up("alice", "a", token);
        request = request_of(LOCK_CHANGE_PREEMPT, "cid", "a");
        request.cluster_ms = 999;
        ck_assert_int_eq(decide(&request).outcome, LOCK_QUIET);
        request.cluster_ms = 1000;
        ck_assert_int_eq(decide(&request).outcome, LOCK_LATER);
        request = wait_of("cid", "a", 5000);
        request.cluster_ms = 1000;
        ck_assert_int_eq(pending_change(&request).kind, LOCK_CHANGE_WAIT);
}

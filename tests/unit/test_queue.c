/* The lock room: who waits for a lock, in which order it is granted, and how nobody stands in the queue who has died or given up. */
#include <check.h>
#include <stdio.h>

#include "unit/lock_kit.h"
#include "unit/suite.h"

FIXTURE(lock_setup, lock_teardown)

TEST(free_lock_is_granted_at_once_to_who_would_wait)
{
        const struct lock_request request = wait_of("alice", "a", 5000);
        struct lock_decision decision = decide(request);

        ck_assert_int_eq(decision.outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decision.change.kind, LOCK_CHANGE_PREEMPT);
        ck_assert_uint_eq(make(request), 1);
        expect_owner("a", "alice", 1);
}

/* Others come all the time, and it is decided all the same. */
TEST(nobody_overtakes_a_try_that_is_decided_later)
{
        uint64_t token = hold("alice", "a");
        const struct lock_request wait = wait_of("bob", "a", 5000), try = request_of(LOCK_CHANGE_PREEMPT, "cid", "a");

        (void)append(release_of("alice", "a", token));
        ck_assert_int_eq(decide(wait).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(try).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(wait).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(wait_of("dan", "b", 5000)).outcome, LOCK_ACCEPTED);
        apply_next();
        ck_assert_int_eq(decide(try).outcome, LOCK_ACCEPTED);
}

TEST(same_request_again_is_told_what_became_of_its_wait)
{
        uint64_t token = hold("alice", "a"), bob;
        const struct lock_request wait = wait_of("bob", "a", 5000);
        struct lock_decision decision;

        bob = make(wait);
        decision = decide(wait);
        ck_assert_int_eq(decision.outcome, LOCK_REPEATED);
        ck_assert(decision.waits);
        ck_assert_uint_eq(decision.index, bob);
        ck_assert_uint_eq(decision.token, 0);
        token = give_back("alice", "a", token);
        decision = decide(wait);
        ck_assert_int_eq(decision.outcome, LOCK_REPEATED);
        ck_assert_uint_eq(decision.token, token);
        /* Also when it is over: it had it. */
        give_back("bob", "a", token);
        ck_assert_uint_eq(decide(wait).token, token);
}

/* Who asks in the name of one that is dead does not know what that was told. */
TEST(waiter_that_has_got_the_lock_is_not_given_up_by_who_asks_for_waiters_only)
{
        uint64_t token = hold("alice", "a"), bob = wait_for("bob", "a"), cid = wait_for("cid", "a");
        struct lock_request gone = release_of("cid", "a", cid);

        gone.if_waits = true;
        ck_assert_int_eq(decide(gone).change.kind, LOCK_CHANGE_LEAVE);
        (void)make(gone);
        ck_assert_uint_eq(queue_length("a"), 1);
        token = give_back("alice", "a", token);
        expect_owner("a", "bob", token);
        gone = release_of("bob", "a", bob);
        gone.if_waits = true;
        ck_assert_int_eq(decide(gone).outcome, LOCK_NOT_OWNER);
        gone.token = token;
        ck_assert_int_eq(decide(gone).outcome, LOCK_NOT_OWNER);
        gone.token = bob;
        gone.if_waits = false;
        ck_assert_int_eq(decide(gone).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(gone).change.kind, LOCK_CHANGE_LEAVE);
}

/* In one session, and told of the first by another node. */
TEST(holder_that_waited_and_asks_again_does_not_wait_for_itself)
{
        uint64_t token = hold("alice", "a"), session = open_session("bob", 5000);
        struct lock_request again = waiting(in_session("bob", "a", session));

        (void)make(waiting(in_session("bob", "a", session)));
        again.committed = append(release_of("alice", "a", token));
        ck_assert_int_eq(decide(again).outcome, LOCK_LATER);
        apply_next();
        ck_assert_int_eq(decide(again).outcome, LOCK_REENTERED);
}

TEST(request_that_is_called_off_takes_its_waiter_with_it)
{
        uint64_t token = hold("alice", "a");
        struct lock_request wait = wait_of("bob", "a", 5000), cancel = wait;

        cancel.kind = LOCK_CHANGE_CANCEL;
        cancel.wait = false;
        cancel.ttl_ms = 0;
        (void)append(wait);
        ck_assert_int_eq(decide(cancel).outcome, LOCK_LATER);
        apply_next();
        (void)make(cancel);
        ck_assert_uint_eq(queue_length("a"), 0);
        ck_assert_uint_eq(held_by("bob"), 0);
        ck_assert_int_eq(decide(wait).outcome, LOCK_UNKNOWN);
        /* One that has been granted has happened. */
        wait = wait_of("bob", "a", 5000);
        cancel.handle = wait.handle;
        (void)make(wait);
        token = give_back("alice", "a", token);
        ck_assert_int_eq(decide(cancel).outcome, LOCK_REPEATED);
        ck_assert_uint_eq(decide(cancel).token, token);
}

TEST(lease_of_who_waits_lives_while_somebody_else_gives_the_lock_back)
{
        uint64_t token = hold("alice", "a"), bob = wait_for("bob", "a");
        const struct lock_request renew = of_session(LOCK_RENEW, "bob", bob);

        ck_assert_int_eq(decide(renew).outcome, LOCK_RENEWED);
        token = append(release_of("alice", "a", token));
        ck_assert_int_eq(decide(renew).outcome, LOCK_RENEWED);
        apply_next();
        ck_assert_int_eq(decide(renew).outcome, LOCK_RENEWED);
        (void)append(release_of("bob", "a", token));
        ck_assert_int_eq(decide(renew).outcome, LOCK_LATER);
}

/* One entry may free many locks, and whoever gets one of them has the token that the others have. */
TEST(lease_lives_after_another_lock_of_the_same_token_is_given_back)
{
        uint64_t session = open_session("alice", 5000), bob, cid, token;

        (void)make(in_session("alice", "a", session));
        (void)make(in_session("alice", "b", session));
        bob = wait_for("bob", "a");
        cid = wait_for("cid", "b");
        expire(session, "alice");
        token = index_next - 1;
        expect_owner("a", "bob", token);
        expect_owner("b", "cid", token);
        (void)give_back("bob", "a", token);
        ck_assert_int_eq(decide(of_session(LOCK_RENEW, "cid", cid)).outcome, LOCK_RENEWED);
        ck_assert_int_eq(decide(of_session(LOCK_RENEW, "bob", bob)).outcome, LOCK_NO_SESSION);
        ck_assert_int_eq(decide(of_hold(LOCK_CHANGE_KEEP, "cid", "b", token)).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(release_of("cid", "b", cid)).outcome, LOCK_ACCEPTED);
}

TEST(hold_that_is_kept_outlives_its_session)
{
        uint64_t token = hold("alice", "a"), bob = wait_for("bob", "a"), session;
        struct lock_request keep = request_of(LOCK_CHANGE_KEEP, "bob", "a");

        token = give_back("alice", "a", token);
        keep.token = bob;
        ck_assert_int_eq(decide(keep).outcome, LOCK_NOT_OWNER);
        keep.token = token;
        (void)make(keep);
        ck_assert_int_eq(decide(keep).outcome, LOCK_REPEATED);
        ck_assert_uint_eq(lock_table_session_count(table), 0);
        expire(bob, "bob");
        expect_owner("a", "bob", token);
        session = open_session("cid", 5000);
        token = make(in_session("cid", "b", session));
        (void)make(of_hold(LOCK_CHANGE_KEEP, "cid", "b", token));
        expire(session, "cid");
        expect_owner("b", "cid", token);
}

/* Another node has applied it, and told its client, before the leader did. */
TEST(what_is_not_applied_yet_is_not_said_to_be_gone)
{
        struct lock_request leave, renew, close, preempt, opening = request_of(LOCK_CHANGE_OPEN, "bob", NULL);
        uint64_t waiter, session;

        hold("alice", "a");
        hold("bob", "c");
        waiter = append(wait_of("bob", "a", 5000));
        opening.ttl_ms = 5000;
        session = append(opening);
        leave = release_of("bob", "a", waiter);
        renew = of_session(LOCK_RENEW, "bob", waiter);
        close = of_session(LOCK_CHANGE_CLOSE, "bob", session);
        preempt = in_session("bob", "b", session);
        ck_assert_int_eq(decide(leave).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(renew).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(close).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(preempt).outcome, LOCK_LATER);
        apply_next();
        apply_next();
        ck_assert_int_eq(decide(leave).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(renew).outcome, LOCK_RENEWED);
        ck_assert_int_eq(decide(close).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(preempt).outcome, LOCK_ACCEPTED);
}

TEST(who_waits_is_told_in_turn)
{
        const struct lock_name name = { .size = 1, .text = "a" };
        struct lock_view view;
        uint64_t bob, cid;

        hold("alice", "a");
        ck_assert(!lock_table_next_waiting(table, &name, 0, &view));
        bob = wait_for("bob", "a");
        wait_for("eve", "b");
        cid = wait_for("cid", "a");
        ck_assert(lock_table_next_waiting(table, &name, 0, &view));
        ck_assert_str_eq(view.owner, "bob");
        ck_assert_uint_eq(view.token, bob);
        ck_assert_uint_eq(view.session, bob);
        ck_assert_uint_eq(view.ttl_ms, 5000);
        ck_assert(lock_table_next_waiting(table, &name, view.token, &view));
        ck_assert_str_eq(view.owner, "cid");
        ck_assert(!lock_table_next_waiting(table, &name, cid, &view));
        ck_assert(!lock_table_next_waiting(table, &name, cid + 7, &view));
        expire(bob, "bob");
        ck_assert(lock_table_next_waiting(table, &name, 0, &view));
        ck_assert_uint_eq(view.token, cid);
}

/* However many wait in a session, one entry changes little. */
TEST(session_with_many_waiters_ends_in_parts)
{
        uint64_t session = open_session("alice", 5000);
        unsigned parts = 0;
        char name[16];

        for (unsigned i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "lock/%u", i);
                hold("bob", name);
                (void)make(waiting(in_session("alice", name, session)));
        }
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_WAITERS), 100);
        while (lock_table_session_count(table) > 0) {
                size_t before = lock_table_count(table, LOCK_LIMIT_WAITERS);

                expire(session, "alice");
                ck_assert_uint_le(before - lock_table_count(table, LOCK_LIMIT_WAITERS), LOCK_FREED_PER_ENTRY);
                ck_assert_uint_lt(lock_table_count(table, LOCK_LIMIT_WAITERS), before);
                parts++;
        }
        ck_assert_uint_gt(parts, 1);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_WAITERS), 0);
        ck_assert_uint_eq(held_by("alice"), 0);
}

/* --- waiters who may have a lock only after some time, and whom the leader then lets in --- */

/* cluster time is ten times the index */
TEST(who_comes_too_soon_is_passed_over_until_its_period_is_over)
{
        uint64_t token = hold("alice", "a"), bob;
        struct lock_request wait = wait_of("bob", "a", 5000);
        struct lock_waiter_view waiter;
        const uint64_t *settled;

        wait.period_ms = 1000;
        bob = make(wait);
        wait = wait_of("cid", "a", 5000);
        wait.period_ms = 1000;
        (void)make(wait);
        token = give_back("alice", "a", token);
        expect_owner("a", "bob", token);
        ck_assert_uint_eq(lock_table_settled(table, &settled), 1);
        ck_assert_uint_eq(settled[0], bob);
        give_back("bob", "a", token);
        ck_assert(!is_owned("a"));
        ck_assert_uint_eq(queue_length("a"), 1);
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_uint_eq(waiter.id, 0);
        /* A client that does not wait still gets the free lock. */
        token = hold("dan", "a");
        ck_assert(!lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        give_back("dan", "a", token);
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
                token = make(wait);
                (void)wait_for("bob", name);
                expire(token, "dan");
        }
        for (unsigned i = 0; i < 2; i++)
                (void)make(with_slots(SLOTS_SHARED, wait_of("cid", "z", 5000)));
        give_back("alice", "z", writer);
        ck_assert(lock_table_take_due(table));
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_str_eq(waiter.name, "z");
        ck_assert_uint_ne(waiter.id, 0);
}

/* Else one index would be the token of bob's hold and the id of cid's waiter, and a release of one would end both. */
TEST(who_comes_lets_nobody_in_who_was_there_before)
{
        uint64_t token = hold("alice", "a"), cid;
        struct lock_waiter_view waiter;
        struct lock_change grant = { .kind = LOCK_CHANGE_GRANT, .name = name_of("a"),
                                     .client = client_of("bob"), .principal = principal_of("uid:1") };

        lock_table_be_quiet(table, 60);
        (void)wait_for("bob", "a");
        give_back("alice", "a", token);
        ck_assert(!is_owned("a"));
        index_next = 7;
        cid = wait_for("cid", "a");
        ck_assert(!is_owned("a"));
        ck_assert_uint_eq(queue_length("a"), 2);
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_str_eq(waiter.client, "bob");
        apply(index_next++, &grant);
        expect_owner("a", "bob", cid + 1);
        ck_assert(!lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
}

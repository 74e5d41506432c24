/* The lock room: who waits for a lock, in which order it is granted, and how nobody stands in the queue who has died or given up. */
#include <check.h>
#include <stdio.h>

#include "unit/queue_kit.h"
#include "unit/suite.h"

FIXTURE(lock_setup, lock_teardown)

TEST(free_lock_is_granted_at_once_to_who_would_wait)
{
        const struct lock_request request = wait_of("alice", "a", 5000);
        struct lock_decision decision = decide(&request);

        ck_assert_int_eq(decision.outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decision.change.kind, LOCK_CHANGE_PREEMPT);
        ck_assert_uint_eq(make(&request), 1);
        expect_owner("a", "alice", 1);
}

TEST(try_does_not_get_in_between_a_release_and_who_waits)
{
        uint64_t token = hold("alice", "a");
        struct lock_request release = release_of("alice", "a", token), request;

        (void)wait_for("bob", "a");
        (void)append(&release);
        request = wait_of("cid", "a", 5000);
        ck_assert_int_eq(pending_change(&request).kind, LOCK_CHANGE_WAIT);
        request = request_of(LOCK_CHANGE_PREEMPT, "cid", "a");
        ck_assert_int_eq(decide(&request).outcome, LOCK_LATER);
}

TEST(try_is_decided_later_while_it_is_open_who_gets_the_lock)
{
        uint64_t token = hold("alice", "a");
        struct lock_request release = release_of("alice", "a", token), wait = wait_of("bob", "a", 5000), request;
        struct lock_change freed = pending_change(&release), queued;
        uint64_t at = append(&release), waiting;

        queued = pending_change(&wait);
        ck_assert_int_eq(queued.kind, LOCK_CHANGE_WAIT);
        waiting = append(&wait);
        request = request_of(LOCK_CHANGE_PREEMPT, "cid", "a");
        ck_assert_int_eq(decide(&request).outcome, LOCK_LATER);
        apply(at, &freed);
        ck_assert_int_eq(decide(&request).outcome, LOCK_LATER);
        apply(waiting, &queued);
        expect_owner("a", "bob", waiting);
        ck_assert_int_eq(decide(&request).outcome, LOCK_HELD);
}

/* Others come all the time, and it is decided all the same. */
TEST(nobody_overtakes_a_try_that_is_decided_later)
{
        uint64_t token = hold("alice", "a");
        const struct lock_request release = release_of("alice", "a", token), wait = wait_of("bob", "a", 5000), try = request_of(LOCK_CHANGE_PREEMPT, "cid", "a");
        const struct lock_request other = wait_of("dan", "b", 5000);
        struct lock_change freed = pending_change(&release);
        uint64_t at = append(&release);

        ck_assert_int_eq(decide(&wait).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(&try).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(&wait).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(&other).outcome, LOCK_ACCEPTED);
        apply(at, &freed);
        ck_assert_int_eq(decide(&try).outcome, LOCK_ACCEPTED);
}

TEST(same_request_again_is_told_what_became_of_its_wait)
{
        uint64_t token = hold("alice", "a"), bob;
        const struct lock_request wait = wait_of("bob", "a", 5000);
        struct lock_decision decision;

        bob = make(&wait);
        decision = decide(&wait);
        ck_assert_int_eq(decision.outcome, LOCK_REPEATED);
        ck_assert(decision.waits);
        ck_assert_uint_eq(decision.index, bob);
        ck_assert_uint_eq(decision.token, 0);
        token = give_up("alice", "a", token);
        decision = decide(&wait);
        ck_assert_int_eq(decision.outcome, LOCK_REPEATED);
        ck_assert_uint_eq(decision.token, token);
        /* Also when it is over: it had it. */
        give_up("bob", "a", token);
        ck_assert_uint_eq(decide(&wait).token, token);
}

/* Who asks in the name of one that is dead does not know what that was told. */
TEST(waiter_that_has_got_the_lock_is_not_given_up_by_who_asks_for_waiters_only)
{
        uint64_t token = hold("alice", "a"), bob = wait_for("bob", "a"), cid = wait_for("cid", "a");
        struct lock_request gone = release_of("cid", "a", cid);

        gone.if_waits = true;
        ck_assert_int_eq(pending_change(&gone).kind, LOCK_CHANGE_LEAVE);
        (void)make(&gone);
        ck_assert_uint_eq(queue_length("a"), 1);
        token = give_up("alice", "a", token);
        expect_owner("a", "bob", token);
        gone = release_of("bob", "a", bob);
        gone.if_waits = true;
        ck_assert_int_eq(decide(&gone).outcome, LOCK_NOT_OWNER);
        gone.token = token;
        ck_assert_int_eq(decide(&gone).outcome, LOCK_NOT_OWNER);
        gone.token = bob;
        gone.if_waits = false;
        ck_assert_int_eq(pending_change(&gone).kind, LOCK_CHANGE_LEAVE);
}

/* In one session, and told of the first by another node. */
TEST(holder_that_waited_and_asks_again_does_not_wait_for_itself)
{
        uint64_t token = hold("alice", "a"), session = open_session("bob", 5000);
        struct lock_request release = release_of("alice", "a", token), want = in_session("bob", "a", session), again;
        struct lock_change freed;

        want.wait = true;
        (void)make(&want);
        freed = pending_change(&release);
        token = append(&release);
        again = in_session("bob", "a", session);
        again.wait = true;
        again.committed = token;
        ck_assert_int_eq(decide(&again).outcome, LOCK_LATER);
        apply(token, &freed);
        ck_assert_int_eq(decide(&again).outcome, LOCK_REENTERED);
}

TEST(request_that_is_called_off_takes_its_waiter_with_it)
{
        uint64_t token = hold("alice", "a"), applied;
        struct lock_request wait = wait_of("bob", "a", 5000), cancel = wait, release = release_of("alice", "a", token);
        struct lock_change change;

        cancel.kind = LOCK_CHANGE_CANCEL;
        cancel.wait = false;
        cancel.ttl_ms = 0;
        change = pending_change(&wait);
        applied = append(&wait);
        ck_assert_int_eq(decide(&cancel).outcome, LOCK_LATER);
        apply(applied, &change);
        (void)make(&cancel);
        ck_assert_uint_eq(queue_length("a"), 0);
        ck_assert_uint_eq(held_by("bob"), 0);
        ck_assert_int_eq(decide(&wait).outcome, LOCK_UNKNOWN);
        /* One that has been granted has happened. */
        wait = wait_of("bob", "a", 5000);
        cancel.handle = wait.handle;
        (void)make(&wait);
        token = make(&release);
        ck_assert_int_eq(decide(&cancel).outcome, LOCK_REPEATED);
        ck_assert_uint_eq(decide(&cancel).token, token);
}

TEST(lease_of_who_waits_lives_while_somebody_else_gives_the_lock_back)
{
        uint64_t token = hold("alice", "a"), bob = wait_for("bob", "a");
        struct lock_request release = release_of("alice", "a", token), renew = of_session(LOCK_RENEW, "bob", bob), leave;
        struct lock_change freed = pending_change(&release);

        ck_assert_int_eq(decide(&renew).outcome, LOCK_RENEWED);
        token = append(&release);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_RENEWED);
        apply(token, &freed);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_RENEWED);
        leave = release_of("bob", "a", token);
        (void)append(&leave);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_LATER);
}

/* One entry may free many locks, and whoever gets one of them has the token that the others have. */
TEST(lease_lives_after_another_lock_of_the_same_token_is_given_back)
{
        uint64_t session = open_session("alice", 5000), bob, cid, token;
        struct lock_request request = in_session("alice", "a", session), release, renew, keep;

        (void)make(&request);
        request = in_session("alice", "b", session);
        (void)make(&request);
        bob = wait_for("bob", "a");
        cid = wait_for("cid", "b");
        expire(session, "alice");
        token = index_next - 1;
        expect_owner("a", "bob", token);
        expect_owner("b", "cid", token);
        release = release_of("bob", "a", token);
        (void)make(&release);
        renew = of_session(LOCK_RENEW, "cid", cid);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_RENEWED);
        renew = of_session(LOCK_RENEW, "bob", bob);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_NO_SESSION);
        keep = request_of(LOCK_CHANGE_KEEP, "cid", "b");
        keep.token = token;
        ck_assert_int_eq(decide(&keep).outcome, LOCK_ACCEPTED);
        release = release_of("cid", "b", cid);
        ck_assert_int_eq(decide(&release).outcome, LOCK_ACCEPTED);
}

TEST(hold_that_is_kept_outlives_its_session)
{
        uint64_t token = hold("alice", "a"), bob = wait_for("bob", "a"), session;
        struct lock_request keep = request_of(LOCK_CHANGE_KEEP, "bob", "a"), request;

        token = give_up("alice", "a", token);
        keep.token = bob;
        ck_assert_int_eq(decide(&keep).outcome, LOCK_NOT_OWNER);
        keep.token = token;
        (void)make(&keep);
        ck_assert_int_eq(decide(&keep).outcome, LOCK_REPEATED);
        ck_assert_uint_eq(lock_table_session_count(table), 0);
        expire(bob, "bob");
        expect_owner("a", "bob", token);
        session = open_session("cid", 5000);
        request = in_session("cid", "b", session);
        token = make(&request);
        keep = request_of(LOCK_CHANGE_KEEP, "cid", "b");
        keep.token = token;
        (void)make(&keep);
        expire(session, "cid");
        expect_owner("b", "cid", token);
}

/* They come without a pause, behind it. */
TEST(who_tries_is_told_that_somebody_waits_for_several_while_others_come_to_wait)
{
        struct lock_request wait = wait_of("bob", "a", 5000);
        const struct lock_request try = request_of(LOCK_CHANGE_PREEMPT, "eve", "a");

        hold("alice", "b");
        wait.further = (struct names_view){ .data = (const uint8_t *)"\1b", .size = 2, .count = 1 };
        (void)make(&wait);
        ck_assert_int_eq(decide(&try).outcome, LOCK_HELD);
        wait = wait_of("cid", "a", 5000);
        (void)append(&wait);
        wait = wait_of("dan", "b", 5000);
        (void)append(&wait);
        ck_assert_int_eq(decide(&try).outcome, LOCK_HELD);
}

/* Another node has applied it, and told its client, before the leader did. */
TEST(what_is_not_applied_yet_is_not_said_to_be_gone)
{
        const struct lock_request wait = wait_of("bob", "a", 5000);
        struct lock_request leave, renew, close, preempt, opening = request_of(LOCK_CHANGE_OPEN, "bob", NULL);
        struct lock_change waits, opened;
        uint64_t waiter, session;

        hold("alice", "a");
        hold("bob", "c");
        waits = pending_change(&wait);
        waiter = append(&wait);
        opening.ttl_ms = 5000;
        opened = pending_change(&opening);
        session = append(&opening);
        leave = release_of("bob", "a", waiter);
        renew = of_session(LOCK_RENEW, "bob", waiter);
        close = of_session(LOCK_CHANGE_CLOSE, "bob", session);
        preempt = in_session("bob", "b", session);
        ck_assert_int_eq(decide(&leave).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(&close).outcome, LOCK_LATER);
        ck_assert_int_eq(decide(&preempt).outcome, LOCK_LATER);
        apply(waiter, &waits);
        apply(session, &opened);
        ck_assert_int_eq(decide(&leave).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(&renew).outcome, LOCK_RENEWED);
        ck_assert_int_eq(decide(&close).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(&preempt).outcome, LOCK_ACCEPTED);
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
                struct lock_request request;

                (void)snprintf(name, sizeof(name), "lock/%u", i);
                hold("bob", name);
                request = in_session("alice", name, session);
                request.wait = true;
                (void)make(&request);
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

TEST(lease_that_is_being_broken_is_not_said_to_have_ended)
{
        struct lock_request lease = lease_of("alice", "a", 5000), break_it = request_of(LOCK_CHANGE_BREAK, "root", "a"), close;
        struct lock_change broken;
        uint64_t token = make(&lease), at;

        break_it.token = token;
        broken = pending_change(&break_it);
        at = append(&break_it);
        close = of_session(LOCK_CHANGE_CLOSE, "alice", token);
        ck_assert_int_eq(decide(&close).outcome, LOCK_LATER);
        apply(at, &broken);
        (void)make(&close);
        ck_assert(!is_owned("a"));
}

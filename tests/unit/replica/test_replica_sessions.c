/* Sessions are timed, renewed and ended, and their locks become free. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "replica/internal.h"
#include "unit/replica_kit.h"
#include "unit/suite.h"

#define MANY 40

FIXTURE(replica_setup, replica_teardown)

TEST(leader_times_no_session_that_is_over)
{
        struct lock_request lease = request_of(LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a"), close;
        uint64_t session, id;

        lease.ttl_ms = LIMIT_TTL_MS;
        submit(1, 7, &lease);
        id = granted(1, 7);
        ck_assert_int_ge(replica_session_left_ms(nodes[1].replica, id), LIMIT_TTL_MS - 1000);
        ask(2, 8, LOCK_CHANGE_RELEASE, 1, 2, "alice", "a");
        run(200);
        ck_assert_int_eq(replica_session_left_ms(nodes[1].replica, id), -1);
        session = open_session(2, 9, 2, "alice", LIMIT_TTL_MS);
        ck_assert_int_ge(replica_session_left_ms(nodes[1].replica, session), LIMIT_TTL_MS - 1000);
        close = about_session(LOCK_CHANGE_CLOSE, 2, 2, "alice");
        close.session = session;
        submit(3, 10, &close);
        run(200);
        ck_assert_int_eq(replica_session_left_ms(nodes[1].replica, session), -1);
}

/* Its answer needs no disk, so it does not stand behind one that does. */
TEST(renewal_does_not_wait_for_the_disks_behind_a_refusal)
{
        uint64_t session = open_session(1, 6, 9, "carol", 60000);
        struct lock_request renew = about_session(LOCK_RENEW, 0, 0, "carol");

        renew.session = session;
        hold_disks(2, 3, true);
        ask(1, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        ask(1, 8, LOCK_CHANGE_PREEMPT, 2, 1, "bob", "a");
        submit(1, 9, &renew);
        run(300);
        ck_assert_ptr_null(answer_of(1, 8));
        ck_assert_ptr_nonnull(answer_of(1, 9));
        ck_assert_int_eq(answer_of(1, 9)->outcome, LOCK_YES);
        hold_disks(2, 3, false);
}

/* With nobody else to say something, and between two ticks. */
TEST(what_holds_much_is_freed_without_a_pause)
{
        struct lock_request close = about_session(LOCK_CHANGE_CLOSE, 1, 3002, "alice");

        replica_teardown();
        start(1);
        close.session = open_session(1, 6, 1, "alice", 60000);
        hold_many(close.session, "alice", 1, 3000);
        run(200);
        submit(1, 7, &close);
        for (unsigned turns = 0; replica_has_more(nodes[1].replica); turns++) {
                ck_assert_uint_lt(turns, 100);
                turn(1);
        }
        ck_assert_uint_eq(lock_table_lock_count(replica_table(nodes[1].replica)), 0);
}

/* As after a change of leaders: none waits until the ones before it are free. */
TEST(many_that_end_at_once_are_freed_together)
{
        uint64_t sessions[MANY];
        unsigned commits = 0;
        char client[8];

        for (uint8_t i = 0; i < MANY; i++) {
                (void)snprintf(client, sizeof(client), "c%u", i);
                sessions[i] = open_session(1, 6, i + 1, client, 60000);
                hold_many(sessions[i], client, i + 1, 65);
                nodes[1].answer_count = 0;
        }
        for (uint8_t i = 0; i < MANY; i++) {
                struct lock_request close;

                (void)snprintf(client, sizeof(client), "c%u", i);
                close = about_session(LOCK_CHANGE_CLOSE, i + 1, 100, client);
                close.session = sessions[i];
                replica_request(nodes[1].replica, &(struct replica_origin){ .connection = 1, .tag = 1000u + i }, &close,
                                now + 60000);
        }
        hold_disks(2, 3, true);
        for (turn(1); lock_table_lock_count(replica_table(nodes[1].replica)) > 0; commits++) {
                ck_assert_uint_lt(commits, 10);
                if (replica_has_more(nodes[1].replica))
                        turn(1);
                while (first)
                        deliver();
                hold_disks(2, 3, false);
                hold_disks(2, 3, true);
        }
        ck_assert_uint_eq(lock_table_session_count(replica_table(nodes[1].replica)), 0);
        hold_disks(2, 3, false);
}

/* There is a leader, and it knows why it did not decide. */
TEST(who_waits_in_vain_for_what_is_being_freed_is_told_so)
{
        struct lock_request close = about_session(LOCK_CHANGE_CLOSE, 1, 3002, "alice");
        const struct lock_request wish = request_of(LOCK_CHANGE_PREEMPT, 2, 1, "bob", "alice/0");

        close.session = open_session(1, 6, 1, "alice", 60000);
        hold_many(close.session, "alice", 1, 1);
        hold_disks(2, 3, true);
        submit(1, 7, &close);
        replica_request(nodes[1].replica, &(struct replica_origin){ .connection = 2, .tag = 8 }, &wish, now + 100);
        run(100);
        ck_assert_ptr_nonnull(answer_of(1, 8));
        ck_assert_int_eq(answer_of(1, 8)->outcome, LOCK_LATER);
        hold_disks(2, 3, false);
}

/* However many wait for it, no turn looks at more of them than it may; and each is looked at. */
TEST(many_wait_for_what_is_being_freed)
{
        struct lock_request close = about_session(LOCK_CHANGE_CLOSE, 1, 3002, "alice");
        unsigned turns = 0, waiting = 2 * LIMIT_LATER_PER_TURN + 100;

        close.session = open_session(1, 6, 1, "alice", 60000);
        hold_many(close.session, "alice", 1, 300);
        hold_disks(2, 3, true);
        submit(1, 7, &close);
        for (unsigned i = 0; i < waiting; i++) {
                struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, 2, 1, "bob", "alice/299");

                memcpy(request.handle.bytes + 1, &i, sizeof(i));
                replica_request(nodes[1].replica, &(struct replica_origin){ .connection = 2, .tag = i }, &request,
                                now + 60000);
        }
        turn(1);
        ck_assert(!replica_has_more(nodes[1].replica));
        hold_disks(2, 3, false); /* the first of what it holds is free */
        hold_disks(2, 3, true);
        while (first && !replica_has_more(nodes[1].replica))
                deliver();
        for (; replica_has_more(nodes[1].replica); turns++) {
                ck_assert_uint_lt(turns, 10);
                turn(1);
        }
        ck_assert_uint_ge(turns, 2); /* a turn whose write is done at once is two */
        ck_assert_uint_eq(replica_pending_count(nodes[1].replica), waiting);
        replica_forget(nodes[1].replica, 2);
        ask(1, 8, LOCK_CHANGE_PREEMPT, 3, 1, "carol", "alice/298");
        hold_disks(2, 3, false);
        while (first)
                deliver();
        ck_assert_int_eq(answer_of(1, 8)->outcome, LOCK_YES);
}

/* Leaves a CLOSE in flight that frees all locks of its session, but not its waiter. Returns a CANCEL of that wait. */
static struct lock_request close_all_but_a_waiter(void)
{
        struct lock_request close = about_session(LOCK_CHANGE_CLOSE, 2, 1, "alice");
        struct lock_request wait = request_of(LOCK_CHANGE_PREEMPT, 3, 1, "alice", "busy");

        close.session = wait.session = open_session(1, 6, 1, "alice", 60000);
        hold_many(close.session, "alice", 1, LOCK_FREED_PER_ENTRY);
        ask(1, 7, LOCK_CHANGE_PREEMPT, 4, 1, "bob", "busy");
        wait.wait = true;
        submit(1, 8, &wait);
        hold_disks(2, 3, true);
        submit(1, 9, &close);
        return request_of(LOCK_CHANGE_CANCEL, 3, 1, "alice", "busy");
}

TEST(cancel_waits_for_the_end_of_its_session)
{
        const struct lock_request cancel = close_all_but_a_waiter();
        uint64_t last = raft_last(nodes[1].replica->raft);

        submit(1, 10, &cancel);
        ck_assert_uint_eq(raft_last(nodes[1].replica->raft), last);
        hold_disks(2, 3, false);
        ck_assert_uint_eq(granted(1, 10), 0);
}

/* A leader of version 1.2.0 appends the CANCEL at once. */
TEST(ended_session_that_holds_nothing_gets_one_expire)
{
        const struct lock_request cancel = close_all_but_a_waiter();
        struct lock_change change = { .kind = cancel.kind, .fields = cancel.fields, .principal = cancel.principal };
        uint64_t last;

        change.token = answer_of(1, 8)->token;
        last = replica_append(nodes[1].replica, &change);
        settle(1);
        hold_disks(2, 3, false);
        run(200);
        ck_assert_uint_eq(lock_table_session_count(nodes[1].replica->table), 0);
        ck_assert_uint_eq(raft_last(nodes[1].replica->raft), last + 1);
}

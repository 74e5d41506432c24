/* replica: what one user may have of a leader. */
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "unit/replica_kit.h"
#include "unit/suite.h"

static void ask_through_2(uint64_t connection, uint64_t tag, const char *user, const char *lock)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, (uint8_t)connection, 1, user, lock);
        const struct replica_origin origin = { .connection = connection, .tag = tag };

        ck_assert(principal_set(&request.principal, user, strlen(user)));
        replica_request(nodes[2].replica, &origin, &request, now + 60000);
}

FIXTURE(replica_setup, replica_teardown)

/* The follower forgets the requests of a client that has left, and so would forward any number of them. */
TEST(leader_keeps_a_limited_number_of_requests_of_one_user)
{
        hold_disks(1, 2, true);
        for (uint64_t tag = 100; tag < 100 + 2 * LIMIT_USER_QUESTIONS; tag++) {
                ask_through_2(2, tag, "uid:1000", "x");
                if (tag % LIMIT_USER_REQUESTS == 0) {
                        settle(2);
                        replica_forget(nodes[2].replica, 2);
                }
        }
        replica_forget(nodes[2].replica, 2);
        ck_assert_uint_eq(replica_pending_count(nodes[1].replica), LIMIT_USER_QUESTIONS);
        ask_through_2(3, 1, "uid:1000", "y");
        ask_through_2(4, 2, "uid:1001", "z");
        settle(2);
        ck_assert_uint_eq(replica_pending_count(nodes[1].replica), LIMIT_USER_QUESTIONS + 1);

        hold_disks(1, 2, false);
        run(500);
        ck_assert_int_eq(answer_of(2, 1)->outcome, LOCK_YES);
        ck_assert_int_eq(answer_of(2, 2)->outcome, LOCK_YES);
}

TEST_LOOP(user_has_fewer_entries_in_flight_when_another_has_asked, 0, 2)
{
        struct raft *raft = replica_raft(nodes[1].replica);
        char lock[16];
        uint64_t before;

        ask(1, 0, LOCK_CHANGE_PREEMPT, 3, 1, "many", "first");
        if (_i)
                ask_through_2(1, 1, "uid:1001", "other");
        run(100);
        before = raft_last(raft);
        hold_disks(1, 2, true);
        for (uint64_t tag = 1; tag <= 2 * LIMIT_USER_AHEAD; tag++) {
                struct lock_request request;

                (void)snprintf(lock, sizeof(lock), "lock-%u", (unsigned)tag);
                request = request_of(LOCK_CHANGE_PREEMPT, 2, 1, "many", lock);
                memcpy(request.handle.bytes + 8, &tag, sizeof(tag));
                submit(1, tag, &request);
        }
        ck_assert_uint_ge(raft_last(raft) - before, _i ? LIMIT_USER_AHEAD_IN_COMPANY - 1 : LIMIT_USER_AHEAD - 1);
        ck_assert_uint_le(raft_last(raft) - before, _i ? LIMIT_USER_AHEAD_IN_COMPANY + 1 : LIMIT_USER_AHEAD + 1);
}

TEST(sessions_that_end_together_leave_room_for_a_request)
{
        const struct raft *raft = replica_raft(nodes[1].replica);
        uint64_t before;

        for (uint64_t seq = 1; seq <= 3000; seq++) {
                struct lock_request request = about_session(LOCK_CHANGE_OPEN, 2, 1, "many");

                memcpy(request.handle.bytes + 8, &seq, sizeof(seq));
                request.ttl_ms = 1000;
                submit(1, seq, &request);
                nodes[1].answer_count = 0;
        }
        ck_assert_uint_eq(lock_table_session_count(replica_table(nodes[1].replica)), 3000);
        before = raft_last(raft);
        hold_disks(1, 2, true);
        run(2000);
        ck_assert_uint_gt(raft_last(raft), before);
        ck_assert_uint_le(raft_last(raft), before + 2 * LIMIT_USER_AHEAD);
        before = raft_last(raft);
        ask(2, 1, LOCK_CHANGE_PREEMPT, 3, 1, "other", "a");
        ck_assert_uint_eq(raft_last(raft), before + 1);

        hold_disks(1, 2, false);
        run(500);
        ck_assert_int_eq(answer_of(2, 1)->outcome, LOCK_YES);
        ck_assert_uint_eq(lock_table_session_count(replica_table(nodes[1].replica)), 0);
}

TEST(lock_delays_that_end_together_leave_room_for_a_request)
{
        enum { LOCKS = 1000 };
        const struct lock_table *table = replica_table(nodes[1].replica);
        struct lock_request request = about_session(LOCK_CHANGE_OPEN, 2, 1, "lost");
        uint64_t next = open_session(1, 1, 3, "next", 60000), before;
        char name[32];

        request.ttl_ms = request.delay_ms = 1000;
        submit(1, 2, &request);
        hold_many(granted(1, 2), "lost", 2, LOCKS);
        for (unsigned i = 0; i < LOCKS; i++) {
                (void)snprintf(name, sizeof(name), "lost/%u", i);
                request = request_of(LOCK_CHANGE_PREEMPT, 3, i + 2, "next", name);
                request.session = next;
                request.wait = true;
                submit(1, 3, &request);
                nodes[1].answer_count = 0;
        }
        run(1500);
        ck_assert_uint_eq(lock_table_lock_count(table), 0);
        before = raft_last(replica_raft(nodes[1].replica));
        hold_disks(1, 2, true);
        run(1000);
        ck_assert_uint_gt(raft_last(replica_raft(nodes[1].replica)), before);
        ck_assert_uint_le(raft_last(replica_raft(nodes[1].replica)), before + 2 * LIMIT_USER_AHEAD);
        hold_disks(1, 2, false);
        run(100);
        ck_assert_uint_eq(lock_table_lock_count(table), LOCKS);
}

/* replica: when followers learn of a commit (C8). */
#include <stdio.h>

#include "base/limits.h"
#include "unit/replica_kit.h"
#include "unit/suite.h"

static uint64_t seq;

static uint64_t lag(uint64_t id)
{
        return replica_applied(nodes[1].replica) - replica_applied(nodes[id].replica);
}

static void pass(uint64_t ms)
{
        now += ms;
        replica_tick(nodes[1].replica, now, now);
        settle(1);
}

/* Asserts that node id answers without waiting for the clock. */
static void acquire(uint64_t id)
{
        char lock[32];

        (void)snprintf(lock, sizeof(lock), "lock-%u", (unsigned)++seq);
        nodes[id].answer_count = 0;
        ask(id, seq, LOCK_CHANGE_PREEMPT, 1, seq, "alice", lock);
        ck_assert_ptr_nonnull(answer_of(id, seq));
        ck_assert_int_eq(answer_of(id, seq)->told.outcome, LOCK_YES);
}

static void setup(void)
{
        replica_setup();
        run(100);
        seq = 0;
}

static void stream(void)
{
        for (unsigned i = 0; i <= LIMIT_COMMIT_STREAK; i++) {
                ck_assert_uint_eq(lag(2) + lag(3), 0);
                acquire(1);
                pass(LIMIT_COMMIT_WAIT_MS - 1);
        }
        ck_assert_uint_eq(lag(2), 1);
        ck_assert_uint_eq(lag(3), 1);
}

FIXTURE(setup, replica_teardown)

TEST(requests_with_pauses_between_them_are_told_at_once)
{
        for (unsigned i = 0; i < 3 * LIMIT_COMMIT_STREAK; i++) {
                acquire(1);
                ck_assert_uint_eq(lag(2) + lag(3), 0);
                ck_assert_uint_eq(raft_commit_due(replica_raft(nodes[1].replica)), 0);
                pass(LIMIT_COMMIT_WAIT_MS);
        }
}

TEST(the_last_commit_of_a_stream_is_told_when_it_is_due_and_the_next_one_at_once)
{
        stream();
        acquire(1);
        ck_assert_uint_eq(lag(2), 1);
        ck_assert_uint_eq(raft_commit_due(replica_raft(nodes[1].replica)), now + LIMIT_COMMIT_WAIT_MS);
        pass(LIMIT_COMMIT_WAIT_MS);
        ck_assert_uint_eq(lag(2) + lag(3), 0);
        acquire(1);
        ck_assert_uint_eq(lag(2) + lag(3), 0);
}

TEST(a_follower_whose_client_asks_is_told_at_once_for_a_timeout)
{
        stream();
        acquire(2);
        for (unsigned ms = 0; ms < 1100; ms++) {
                acquire(1);
                ck_assert_uint_eq(lag(2), ms >= 1000);
                ck_assert_uint_le(lag(3), 1);
                pass(1);
        }
}

TEST(a_consistent_read_at_a_follower_does_not_wait)
{
        stream();
        replica_read(nodes[2].replica, &(struct replica_origin){ .connection = 1, .tag = 99 }, 0, true, now + 60000);
        settle(2);
        ck_assert_ptr_nonnull(answer_of(2, 99));
        ck_assert_uint_eq(answer_of(2, 99)->told.index, replica_applied(nodes[1].replica));
}

TEST(a_change_of_members_is_told_at_once)
{
        const struct raft *leader = replica_raft(nodes[1].replica);

        stream();
        replica_set_address(nodes[1].replica, "127.0.0.1:9");
        while (raft_entry_at(leader, raft_last(leader))->kind != RAFT_ENTRY_ADDRESS) {
                ck_assert_uint_lt(seq, 1000);
                acquire(1);
                pass(1);
        }
        ck_assert_uint_eq(raft_commit(leader), raft_last(leader));
        ck_assert_uint_eq(lag(2) + lag(3), 0);
}

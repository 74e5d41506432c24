/* How much of the log a leader keeps on disk. */
#include <check.h>

#include "unit/replica_kit.h"
#include "unit/suite.h"

/* As replica_kit.c sets keep_entries. */
#define KEPT 1000

static void append(unsigned count)
{
        for (unsigned i = 0; i < count; i++)
                (void)raft_propose(replica_raft(nodes[1].replica), RAFT_ENTRY_NOOP, NULL, 0);
        run(10);
}

static void link_again(uint64_t id)
{
        replica_link(nodes[1].replica, id, 1, false);
        replica_link(nodes[id].replica, 1, 1, false);
        replica_link(nodes[1].replica, id, 1, true);
        replica_link(nodes[id].replica, 1, 1, true);
}

FIXTURE(replica_setup, replica_teardown)

/* The test is the store: it makes the snapshot. */
TEST(entries_after_a_snapshot_are_kept_while_it_is_made)
{
        struct raft *raft = replica_raft(nodes[1].replica);
        struct raft_base base;

        cut[3] = true;
        for (int i = 0; i < 20; i++)
                append(KEPT);
        run(1500);
        raft_rest(raft);
        cut[3] = false;
        link_again(3);
        run(500);
        base = nodes[1].base;
        for (int i = 0; i < 20; i++)
                append(KEPT);
        run(1500);
        ck_assert_uint_gt(nodes[1].base.index, base.index + KEPT);
        ck_assert_uint_le(replica_log_first(nodes[1].replica), base.index + 1);
        raft_snapshot_made(raft, 0, NULL, 0);
        append(KEPT);
        run(1500);
        append(KEPT);
        ck_assert_uint_gt(replica_log_first(nodes[1].replica), base.index + 1);
}

TEST(log_does_not_grow_under_a_load_of_large_transactions)
{
        const struct raft *raft = replica_raft(nodes[1].replica);

        for (int i = 0; i < 40; i++)
                append(4000);
        ck_assert_uint_lt(raft_last(raft) - replica_log_first(nodes[1].replica), KEPT + 5 * 4000);
}

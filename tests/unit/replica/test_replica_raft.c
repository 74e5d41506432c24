/* Tests of consensus that no scenario can state: single messages, and a node's knowledge of its leader. */
#include "unit/replica_kit.h"
#include "unit/suite.h"

static struct raft *raft(uint64_t id)
{
        return replica_raft(nodes[id].replica);
}

static void append(void)
{
        (void)raft_propose(raft(1), RAFT_ENTRY_NOOP, NULL, 0);
}

FIXTURE(replica_setup, replica_teardown)

TEST(followers_answer_entries_but_not_that_more_is_committed)
{
        append();
        ck_assert_uint_eq(settle(1), 2 * 3); /* to or from each follower: entry, answer, commit */
        ck_assert_uint_eq(raft_commit(raft(3)), raft_last(raft(1)));
}

TEST(follower_whose_link_is_back_gets_entries_at_once)
{
        hold_disks(1, 2, true);
        append(); /* node 3 has it and does not know that it is committed */
        settle(1);
        set_linked(3, false);
        hold_disks(1, 2, false);
        append();
        settle(1);
        ck_assert_uint_gt(raft_commit(raft(1)), raft_commit(raft(3)));
        set_linked(3, true);
        settle(1);
        ck_assert_uint_eq(raft_commit(raft(3)), raft_commit(raft(1)));
        ck_assert_uint_eq(raft_durable(raft(3)), raft_last(raft(1)));
}

TEST(entries_that_were_lost_with_a_link_are_sent_again_at_once)
{
        cut[3] = true;
        append();
        settle(1);
        set_linked(3, false);
        set_linked(3, true);
        settle(1);
        ck_assert_uint_eq(raft_durable(raft(3)), raft_last(raft(1)));
}

TEST(follower_hears_its_leader_while_old_entries_are_read_for_it)
{
        set_linked(3, false);
        append();
        append();
        settle(1);
        raft_rest(raft(1)); /* the entries leave memory, and the kit reads none from a disk */
        set_linked(3, true);
        run(5000);
        ck_assert_uint_lt(raft_last(raft(3)), raft_last(raft(1)));
        ck_assert_int_le(replica_leader_age_ms(nodes[3].replica), 200);
}

TEST(node_that_refuses_its_vote_does_not_restart_its_timer)
{
        struct raft_message with_empty_log = { .kind = RAFT_VOTE, .node = 3 };
        bool campaigned = false;

        set_linked(1, false);
        run(2500);
        for (unsigned i = 0; i < 4; i++) {
                with_empty_log.term = raft_term(raft(1)) + 1;
                raft_receive(raft(1), &with_empty_log);
                ck_assert_int_eq(raft_role(raft(1)), RAFT_FOLLOWER);
                run(500);
                campaigned = campaigned || raft_role(raft(1)) == RAFT_PRE_CANDIDATE;
        }
        ck_assert(campaigned);
}

/* The last leader that it knows of was itself, for as long as a majority answered. */
TEST(leader_that_steps_down_knows_when_it_last_heard_a_majority)
{
        set_linked(1, false);
        run(2500);
        ck_assert(!raft_has_quorum(raft(1)));
        ck_assert_int_ge(replica_leader_age_ms(nodes[1].replica), 2500);
        ck_assert_int_le(replica_leader_age_ms(nodes[1].replica), 2500 + 200);
}

TEST(leader_hands_over_to_no_node_that_stops)
{
        ck_assert(!raft_transfer_to_best(raft(1), RAFT_MOTIVE_STOP, (const uint64_t[]){ 3, 2 }, 2));
        ck_assert(raft_transfer_to_best(raft(1), RAFT_MOTIVE_STOP, (const uint64_t[]){ 2 }, 1));
        ck_assert_uint_eq(raft_transfer_target(raft(1)), 3);
}

static void tell_to_campaign(uint64_t index)
{
        const struct raft_message message = {
                .kind = RAFT_TIMEOUT_NOW, .node = 1, .term = raft_term(raft(1)), .index = index
        };

        raft_receive(raft(3), &message);
}

TEST(node_that_hears_of_its_transfer_too_late_deposes_nobody)
{
        uint64_t term = raft_term(raft(1));

        /* The leader gave it up and went on. Its message arrives after later entries, or with them. */
        tell_to_campaign(raft_last(raft(1)) - 1);
        run(100);
        ck_assert_uint_eq(raft_term(raft(3)), term);
        tell_to_campaign(raft_last(raft(1)));
        append();
        settle(1);
        run(3000);
        ck_assert_uint_eq(raft_term(raft(3)), term);
        /* The node was stopped before it could campaign. */
        tell_to_campaign(raft_last(raft(1)));
        raft_tick(raft(3), now + 1500, now + 1500);
        raft_tick(raft(3), now + 1510, now + 1510);
        ck_assert_uint_eq(raft_term(raft(3)), term);
}

TEST(follower_whose_disk_is_behind_still_hears_its_leader)
{
        hold_disks(3, 3, true);
        for (unsigned i = 0; i < 2 * LIMIT_INFLIGHT_MESSAGES; i++) {
                append();
                settle(1);
        }
        raft_rest(raft(1)); /* the entries leave memory */
        run(5000);
        ck_assert_uint_eq(raft_leader(raft(3)), 1);
        ck_assert_int_le(replica_leader_age_ms(nodes[3].replica), 200);
}

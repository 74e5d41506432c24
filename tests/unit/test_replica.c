/* A request is answered by any node, once, and only when the answer is sure to stay true. */
#include <check.h>

#include "unit/replica_kit.h"
#include "unit/suite.h"

FIXTURE(replica_setup, replica_teardown)

TEST(refusal_waits_for_what_it_rests_on)
{
        hold_disks(2, 3, true);
        ask(1, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        ask(1, 8, LOCK_CHANGE_PREEMPT, 2, 1, "bob", "a");
        run(300);
        ck_assert_ptr_null(answer_of(1, 8));
        hold_disks(2, 3, false);
        run(300);
        ck_assert_int_eq(answer_of(1, 8)->outcome, LOCK_HELD);
        ck_assert_str_eq(answer_of(1, 8)->owner.text, "alice");
        ck_assert_uint_ge(answer_of(1, 8)->index, answer_of(1, 7)->index);
}

TEST(follower_answers_when_it_has_applied_the_change_itself)
{
        ask(2, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        run(200);
        ck_assert_int_eq(answer_of(2, 7)->outcome, LOCK_YES);
        ck_assert_str_eq(owner_at(2, "a"), "alice");
        ck_assert_uint_ge(replica_applied(nodes[2].replica), answer_of(2, 7)->index);
        ask(3, 8, LOCK_CHANGE_PREEMPT, 2, 1, "bob", "a");
        run(200);
        ck_assert_int_eq(answer_of(3, 8)->outcome, LOCK_HELD);
        ck_assert_str_eq(owner_at(3, "a"), "alice");
}

TEST(retry_gets_its_first_answer_through_any_node)
{
        uint64_t token;

        ask(2, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        run(200);
        token = answer_of(2, 7)->token;
        for (uint64_t id = 1; id <= 3; id++) {
                ask(id, 20 + id, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
                run(200);
                ck_assert_int_eq(answer_of(id, 20 + id)->outcome, LOCK_YES);
                ck_assert_uint_eq(answer_of(id, 20 + id)->token, token);
        }
}

TEST(without_a_majority_the_answer_is_unknown_at_the_deadline)
{
        cut[2] = cut[3] = true;
        ask(1, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        run(6000);
        ck_assert_ptr_nonnull(answer_of(1, 7));
        ck_assert(answer_of(1, 7)->outcome == LOCK_UNKNOWN || answer_of(1, 7)->outcome == LOCK_NO_LEADER);
        ck_assert_ptr_null(owner_at(1, "a"));
}

TEST(request_in_flight_when_leadership_is_lost_happens_once)
{
        size_t grants = 0;

        hold_disks(2, 3, true);
        ask(2, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        cut[1] = true;
        run(2500);                           /* the leader hears nobody and steps down */
        ck_assert_int_ne(raft_role(replica_raft(nodes[1].replica)), RAFT_LEADER);
        hold_disks(2, 3, false);
        cut[1] = false;
        run(4000);
        ck_assert_ptr_nonnull(answer_of(2, 7));
        for (uint64_t index = 1; index <= raft_commit(replica_raft(nodes[1].replica)); index++) {
                const struct raft_entry *entry = raft_entry_at(replica_raft(nodes[1].replica), index);

                grants += entry && entry->kind == RAFT_ENTRY_PREEMPT;
        }
        ck_assert_uint_le(grants, 1);
        if (answer_of(2, 7)->outcome == LOCK_YES)
                ck_assert_str_eq(owner_at(2, "a"), "alice");
}

TEST(consistent_read_needs_a_leader_that_proves_itself)
{
        ask(1, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        for (uint64_t id = 1; id <= NODES; id++)
                replica_read(nodes[id].replica, &(struct replica_origin){ .connection = 1, .tag = 30 + id }, 0, true, now + 1000);
        for (uint64_t id = 1; id <= NODES; id++)
                turn(id);
        ck_assert_ptr_null(answer_of(1, 31));        /* not before the round */
        run(50);
        for (uint64_t id = 1; id <= NODES; id++) {
                ck_assert_int_eq(answer_of(id, 30 + id)->outcome, LOCK_YES);
                ck_assert_uint_ge(answer_of(id, 30 + id)->index, answer_of(1, 7)->index);
        }
        cut[1] = true;                       /* it still believes that it leads */
        replica_read(nodes[1].replica, &(struct replica_origin){ .connection = 1, .tag = 40 }, 0, true, now + 500);
        replica_read(nodes[1].replica, &(struct replica_origin){ .connection = 1, .tag = 41 }, 0, false, now + 500);
        replica_read(nodes[2].replica, &(struct replica_origin){ .connection = 1, .tag = 42 }, 0, true, now + 500);
        run(600);
        ck_assert_int_eq(answer_of(1, 40)->outcome, LOCK_UNKNOWN);
        ck_assert_int_eq(answer_of(1, 41)->outcome, LOCK_YES);
        ck_assert_int_eq(answer_of(2, 42)->outcome, LOCK_UNKNOWN);
}

static const struct raft_entry *last_entry(uint64_t id)
{
        const struct raft *raft = replica_raft(nodes[id].replica);

        return raft_entry_at(raft, raft_last(raft));
}

/* A restart goes on from the time of the last entry. */
TEST(log_goes_on_while_nothing_is_granted_and_no_longer)
{
        uint64_t index;

        for (uint64_t id = 1; id <= NODES; id++)
                (void)replica_apply_log(nodes[id].replica, 60000);
        run(45000);
        ask(1, 1, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        ck_assert_int_eq(answer_of(1, 1)->outcome, LOCK_QUIET);
        ck_assert_uint_ge(last_entry(1)->cluster_ms + 10100, replica_cluster_ms(nodes[1].replica));
        run(20000);
        index = last_entry(1)->index;
        run(60000);
        ck_assert_uint_eq(last_entry(1)->index, index);
        ask(1, 2, LOCK_CHANGE_PREEMPT, 2, 1, "alice", "a");
        ck_assert_int_eq(answer_of(1, 2)->outcome, LOCK_YES);
}

/* The second time counts, also when it is none. */
TEST(time_for_which_nothing_is_granted_can_be_set_again)
{
        for (uint64_t id = 1; id <= NODES; id++) {
                (void)replica_apply_log(nodes[id].replica, 60000);
                (void)replica_apply_log(nodes[id].replica, 0);
        }
        ask(1, 1, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        ck_assert_int_eq(answer_of(1, 1)->outcome, LOCK_YES);
}

/* Its node was suspended in between, and does not know how late it is. */
TEST(request_from_before_what_is_remembered_is_not_decided)
{
        struct node_message forward = { .kind = NODE_FORWARD, .id = 1, .request = request_of(LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a") };

        forward.cluster_ms = replica_cluster_ms(nodes[2].replica);
        run(310000);
        forward.term = raft_term(replica_raft(nodes[1].replica));
        replica_node_message(nodes[1].replica, 2, &forward);
        run(300);
        ck_assert_ptr_null(owner_at(1, "a"));
        forward.id = 2;
        forward.cluster_ms = replica_cluster_ms(nodes[2].replica);
        replica_node_message(nodes[1].replica, 2, &forward);
        run(300);
        ck_assert_str_eq(owner_at(1, "a"), "alice");
}

TEST(request_that_grew_old_without_a_leader_is_not_decided_any_more)
{
        const struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");

        cut[1] = true;
        for (uint64_t other = 2; other <= NODES; other++) {
                replica_link(nodes[1].replica, other, 0, false);
                replica_link(nodes[other].replica, 1, 0, false);
        }
        run(3000);
        replica_request(nodes[1].replica, &(struct replica_origin){ .connection = 1, .tag = 1 }, &request, now + 3600000);
        /* Its client has asked another node long since; so long that the nodes need not remember the answer. */
        run(LIMIT_RESEND_MS + 1000);
        ck_assert_ptr_nonnull(answer_of(1, 1));
        ck_assert_int_eq(answer_of(1, 1)->outcome, LOCK_NO_LEADER);
        cut[1] = false;
        for (uint64_t other = 2; other <= NODES; other++) {
                replica_link(nodes[1].replica, other, 1, true);
                replica_link(nodes[other].replica, 1, 1, true);
        }
        run(5000);
        ck_assert_int_eq(raft_role(replica_raft(nodes[1].replica)), RAFT_LEADER);
        ck_assert_ptr_null(owner_at(1, "a"));
}

TEST(request_that_was_cancelled_never_happens)
{
        ask(2, 7, LOCK_CHANGE_CANCEL, 1, 1, "alice", "a");
        run(300);
        ck_assert_int_eq(answer_of(2, 7)->outcome, LOCK_YES);
        ck_assert_uint_eq(answer_of(2, 7)->token, 0);
        ask(3, 8, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");  /* the copy that was still under way */
        run(300);
        ck_assert_int_eq(answer_of(3, 8)->outcome, LOCK_UNKNOWN);
        ck_assert_ptr_null(owner_at(3, "a"));
        ask(3, 9, LOCK_CHANGE_CANCEL, 1, 1, "alice", "a");   /* once more: the same answer */
        run(300);
        ck_assert_int_eq(answer_of(3, 9)->outcome, LOCK_YES);
        ck_assert_uint_eq(answer_of(3, 9)->index, answer_of(2, 7)->index);
}

TEST(cancel_that_comes_too_late_says_so)
{
        ask(1, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        run(300);
        ask(2, 8, LOCK_CHANGE_CANCEL, 1, 1, "alice", "a");
        run(300);
        ck_assert_int_eq(answer_of(2, 8)->outcome, LOCK_YES);
        ck_assert_uint_eq(answer_of(2, 8)->token, answer_of(1, 7)->token);
        ck_assert_uint_gt(answer_of(2, 8)->token, 0);
        ck_assert_str_eq(owner_at(2, "a"), "alice");
}

TEST(refused_request_is_cancelled_although_its_refusal_is_remembered)
{
        ask(1, 6, LOCK_CHANGE_PREEMPT, 2, 1, "bob", "a");
        ask(1, 7, LOCK_CHANGE_PREEMPT, 1, 1, "alice", "a");
        run(300);
        ck_assert_int_eq(answer_of(1, 7)->outcome, LOCK_HELD);
        ask(1, 8, LOCK_CHANGE_CANCEL, 1, 1, "alice", "a");
        run(300);
        ck_assert_int_eq(answer_of(1, 8)->outcome, LOCK_YES);
        ck_assert_uint_eq(answer_of(1, 8)->token, 0);
}

TEST(node_that_has_nothing_yet_calls_no_lock_free)
{
        nodes[2].replica = replica_free(nodes[2].replica);
        nodes[2].replica = make(0, &(struct raft_base){ 0 });
        cut[2] = true;
        replica_tick(nodes[2].replica, now, now);
        replica_read(nodes[2].replica, &(struct replica_origin){ .connection = 1, .tag = 33 }, 0, false, now + 4000);
        run(3900);
        ck_assert_ptr_null(answer_of(2, 33));
        run(200);
        ck_assert_int_eq(answer_of(2, 33)->outcome, LOCK_UNKNOWN);
}

/* reasons.c - checks that a node tells each loss of its leader once, with a reason that fits (SAFETY.md E10). */
#include <inttypes.h>

#include "raft/reasons.h"
#include "sim.h"

static bool is_of_leader(enum raft_loss_cause cause)
{
        return cause < RAFT_LOSS_LEADER_SILENT;
}

static void check_loss(struct sim *sim, const struct sim_node *node, const struct raft_loss *loss)
{
        const bool was_leader = loss->leader == raft_id(replica_raft(node->replica));
        const bool needs_timeout = loss->cause == RAFT_LOSS_PAUSED || loss->cause == RAFT_LOSS_LEADER_SILENT;

        if (loss->leader == 0 || was_leader != is_of_leader(loss->cause))
                sim_fail(sim, "E10: node %u gives a reason of another role", node->number + 1);
        if (loss->cause == RAFT_LOSS_NO_MAJORITY && loss->silent_count == 0)
                sim_fail(sim, "E10: node %u steps down, and names no silent voter", node->number + 1);
        /* A scenario lets a timer run out at any time. */
        if (needs_timeout && loss->lasted_ms < TIMEOUT_MS && !sim->script)
                sim_fail(sim, "E10: node %u blames a time of only %" PRIu64 " ms", node->number + 1, loss->lasted_ms);
}

void reasons_watch(struct sim *sim, struct sim_node *node)
{
        const struct raft *raft = replica_raft(node->replica);
        const struct raft_reasons *reasons = &raft_effects(raft)->reasons;
        struct sim_reasons *seen = &node->reasons;
        const bool has_lost = seen->leader != 0 && (raft_leader(raft) != seen->leader || raft_term(raft) != seen->term);
        const bool has_told = reasons->loss_count > 0 && reasons->losses[0].leader == seen->leader &&
                              reasons->losses[0].term == seen->term;

        if (has_lost != has_told)
                sim_fail(sim, "E10: node %u %s", node->number + 1,
                         has_lost ? "has lost its leader without a reason"
                                  : "tells of the loss of a leader that it has");
        for (size_t i = 0; i < reasons->loss_count; i++) {
                check_loss(sim, node, &reasons->losses[i]);
                seen->last_loss = reasons->losses[i];
        }
        for (size_t i = 0; i < reasons->ballot_count; i++)
                seen->verdicts |= 1U << reasons->ballots[i].verdict;
        if (reasons->election_write_ms != 0)
                seen->has_blamed_disk = true;
        seen->leader = raft_leader(raft);
        seen->term = raft_term(raft);
}

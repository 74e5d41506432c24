/* damage.c - enters and leaves the damaged state, and decides whether a node may start on its stored rows.
 *
 * Only this file changes the fields damage, must_spoil_sum and repair_count of struct replica. */
#include "replica/damage.h"

#include "raft/repair.h"
#include "replica/internal.h"

static bool is_only_voter(const struct replica *replica)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);

        return raft_configuration_voters(configuration) == 1 &&
               raft_configuration_votes(configuration, raft_id(replica->raft));
}

enum damage replica_damage(const struct replica *replica)
{
        return replica->damage;
}

bool replica_is_beyond_repair(const struct replica *replica)
{
        return replica->damage != DAMAGE_NONE && is_only_voter(replica);
}

uint64_t replica_repair_count(const struct replica *replica)
{
        return replica->repair_count;
}

void damage_begin(struct replica *replica, enum damage damage)
{
        if (replica->damage != DAMAGE_NONE)
                return;
        replica->damage = damage;
        /* The node must still be damaged after a restart. With DAMAGE_ROWS, the rows on disk are wrong, so the next
         * start finds the damage by itself. In the other cases, the rows may match their sum. Then the stored sum
         * must be "spoiled": a wrong one is written on purpose. */
        replica->must_spoil_sum = damage != DAMAGE_ROWS;
        raft_mark_damaged(replica->raft);
        compare_reset(replica);
        /* A damaged leader cannot answer the requests that it has begun. They go to the next leader, as if this node
         * had lost its leadership (SAFETY.md F3). */
        if (raft_role(replica->raft) == RAFT_LEADER)
                questions_leader_changed(replica, /* was_leader= */ true);
}

void damage_end(struct replica *replica)
{
        if (replica->damage != DAMAGE_NONE) {
                replica->repair_count++;
                compare_note_repair(replica);
        }
        replica->damage = DAMAGE_NONE;
        replica->must_spoil_sum = false;
        compare_reset(replica);
}

bool damage_take_spoil_request(struct replica *replica)
{
        const bool must_spoil = replica->must_spoil_sum;

        replica->must_spoil_sum = false;
        return must_spoil;
}

void replica_distrust_disk(struct replica *replica)
{
        if (!is_only_voter(replica))
                damage_begin(replica, DAMAGE_ROWS);
}

/* --- at the start, the node loads its rows one by one, and then verifies them --- */

/* A repair needs another node that leads, which the only voter cannot have. A base snapshot from before
 * LEVEL_SUM is not repaired either. */
static bool can_be_repaired(const struct replica *replica)
{
        return base_has_sum(&replica->base) && !is_only_voter(replica);
}

bool replica_skip_bad_row(struct replica *replica)
{
        if (!can_be_repaired(replica))
                return false;
        damage_begin(replica, DAMAGE_ROWS);
        return true;
}

/* Drops what was loaded, because the sum cannot tell which row is wrong. The addresses of the members stay, because the
 * node needs them to find the leader. */
static void forget_rows(struct replica *replica)
{
        lock_table_free(replica->table);
        replica->table = lock_table_new();
        age_set_birth(&replica->age, 0);
        raft_forget_acked(replica->raft);
}

enum rows_verdict { ROWS_GOOD, ROWS_NEED_REPAIR, ROWS_FATAL };

static enum rows_verdict judge_rows(const struct replica *replica, bool is_well_formed)
{
        /* Two rows say up to which index of the log the table is stored: "sum" and "meta". */
        const uint64_t index_in_sum = replica->stored.sum.index;
        const uint64_t index_in_meta = replica->base.index;

        if (is_well_formed && replica_has_right_sum(replica))
                return ROWS_GOOD;
        /* The row "meta" is outdated. It also has this node's term and vote, which no other node can restore. */
        if (index_in_meta < index_in_sum)
                return ROWS_FATAL;
        /* Rows that do not fit together are treated like a single bad row in replica_skip_bad_row(). */
        if (!is_well_formed && !can_be_repaired(replica))
                return ROWS_FATAL;
        return ROWS_NEED_REPAIR;
}

bool replica_verify_loaded(struct replica *replica)
{
        /* The node is damaged already if it has skipped a row. Otherwise check that the rows fit together. */
        bool is_well_formed = false;
        if (replica->damage == DAMAGE_NONE)
                is_well_formed = replica_load_finish(replica);

        switch (judge_rows(replica, is_well_formed)) {
        case ROWS_GOOD:
                return true;
        case ROWS_FATAL:
                return false;
        case ROWS_NEED_REPAIR:
                break;
        }

        damage_begin(replica, DAMAGE_ROWS);
        forget_rows(replica);
        /* The node starts with an empty table, and waits for a repair. The only voter would wait for ever, so it does
         * not start. It stays marked as damaged, from which the caller learns the reason. */
        return !replica_is_beyond_repair(replica);
}

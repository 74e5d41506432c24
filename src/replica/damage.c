/* damage.c - enters and leaves the damaged state, and checks and writes the sum on disk. damage.h explains both. */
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
         * start finds the damage by itself. In the other cases, the rows may match their sum. So damage_write_sum must
         * "spoil" the sum: it stores a wrong one on purpose. */
        replica->must_spoil_sum = damage != DAMAGE_ROWS;
        raft_mark_damaged(replica->raft);
        compare_reset(replica);
        /* A damaged leader cannot answer the requests that it has begun. They go to the next leader, as if this node
         * had lost its leadership (SAFETY.md F3). */
        if (raft_role(replica->raft) == RAFT_LEADER)
                questions_leader_changed(replica, true);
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

void replica_distrust_disk(struct replica *replica)
{
        if (!is_only_voter(replica))
                damage_begin(replica, DAMAGE_ROWS);
}

/* --- loading ---
 *
 * At its start, the node loads its rows one by one. damage_count_row adds each to a sum, and replica_skip_bad_row
 * handles a malformed one. At the end, replica_verify_loaded compares the sum with the stored one. */

void damage_count_row(struct stored_rows *stored, const struct raft_record *row)
{
        base_sum_add(&stored->sum, row);
        /* Besides the lock table and the addresses, the sum covers two rows: the cluster's time of birth, and the acked
         * indexes. Remember their hashes, because each later sum includes them. */
        if (replica_is_born(row)) /* the row "born" */
                stored->born_hash = base_hash_row(row);
        else if (replica_is_acked_row(row))
                stored->acked_hash = base_hash_row(row);
}

bool replica_has_right_sum(const struct replica *replica)
{
        return base_sum_is_right(&replica->stored.sum, &replica->base);
}

/* A repair needs another node that leads, which the only voter cannot have. And if the base snapshot has no sum yet,
 * the leader's version may be too old to make repairs. */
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
        replica->age.born_ms = 0;
        for (size_t i = 0; i < LIMIT_VOTERS; i++)
                /* Node 0 clears this element of the acked indexes (rollback_guard.c). */
                raft_restore_acked(replica->raft, i, 0, &(struct raft_acked){ 0 });
}

bool replica_verify_loaded(struct replica *replica)
{
        /* The node is damaged already if it has skipped a row. Otherwise check that the rows fit together. */
        const bool is_well_formed = replica->damage == DAMAGE_NONE && replica_load_finish(replica);
        /* base.index comes from the row "meta". That row is outdated if the sum belongs to a newer base snapshot. */
        const bool is_meta_outdated = replica->stored.sum.index > replica->base.index;

        if (is_well_formed && replica_has_right_sum(replica))
                return true;
        /* The row "meta" also has this node's term and vote, which no other node can restore. */
        if (is_meta_outdated)
                return false;
        /* Rows that do not fit together are treated like a single bad row in replica_skip_bad_row. */
        if (!is_well_formed && !can_be_repaired(replica))
                return false;

        damage_begin(replica, DAMAGE_ROWS);
        forget_rows(replica);
        /* The node starts with an empty table, and waits for a repair. The only voter would wait for ever, so it does
         * not start. It stays marked as damaged, from which the caller learns the reason. */
        return !replica_is_beyond_repair(replica);
}

/* --- writing --- */

bool replica_sum_anew(struct replica *replica, const struct raft_base *base, struct raft_record *ret_row)
{
        struct bytes *body = &replica->sum_body;

        if (!base_has_sum(base))
                return false;
        bytes_clear(body);
        bytes_put_u8(body, BASE_SUM_FORMAT);
        bytes_put_u64(body, base->index);
        *ret_row = (struct raft_record){
                .table = RAFT_TABLE_PROMISE,
                .key = BASE_SUM_KEY,
                .label = "",
                .number = lock_table_sum(replica->table) + replica->stored.born_hash + replica->stored.acked_hash,
                .body = body->data,
                .body_size = body->size,
        };
        return true;
}

bool damage_write_sum(struct replica *replica, struct raft_record *ret_row)
{
        const bool must_spoil = replica->must_spoil_sum;

        replica->must_spoil_sum = false;
        if (!replica_sum_anew(replica, &replica->base, ret_row))
                return false;
        /* Add the addresses of the members. */
        for (size_t i = 0; i < replica->directory.count; i++)
                ret_row->number += replica->directory.items[i].hash;
        /* The wrong sum stays on disk until the repair, because a damaged node takes no further base snapshot
         * (SAFETY.md U5). */
        if (must_spoil)
                ret_row->number++;
        return true;
}

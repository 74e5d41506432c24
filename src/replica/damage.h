/* damage.h - a node notices that its lock table is wrong, and stops using it (SAFETY.md U1, U4, U5).
 *
 * A wrong table could grant a lock twice. So a damaged node applies no entries, decides no requests, and answers
 * nothing from its table. It reports the damage to the other members (compare.c), and the leader repairs it by sending
 * a snapshot (raft/repair.h). Answers that depend on its table wait until then.
 *
 * A restart must not make the node forget that it is damaged. The rows on disk have a checksum, the row "sum"
 * (raft/base_sum.h), which the node checks at each start. But a wrong table can have a matching checksum, for example
 * if the node was outvoted. The node then stores a wrong checksum on purpose, so that the next start finds the damage
 * again. */
#pragma once

#include "raft/base_sum.h"
#include "replica/replica.h"

/* How the node noticed the damage. */
enum damage {
        DAMAGE_NONE,
        DAMAGE_ROWS,     /* the stored rows are malformed, or do not match their stored sum */
        DAMAGE_ENTRY,    /* the next entry does not fit the table (lock/fit.c) */
        DAMAGE_OUTVOTED, /* a majority of the voters has a different table (compare.h) */
};

enum damage replica_damage(const struct replica *replica);
/* True if this node is damaged and is the only voter, so that no other node can repair it. */
bool replica_is_beyond_repair(const struct replica *replica);
/* The number of repairs since this process started. */
uint64_t replica_repair_count(const struct replica *replica);
/* Call this if the rows on disk turn out to be wrong while the node runs. The node then counts as damaged, so that a
 * snapshot replaces those rows. If the node is the only voter, nobody could send a snapshot, so it goes on with its
 * table in memory. */
void replica_distrust_disk(struct replica *replica);

/* --- loading --- */

/* Call this if a stored row cannot be loaded. Returns true if loading may go on, because the node can ask for a repair
 * later. */
bool replica_skip_bad_row(struct replica *replica);
/* Finishes the loading of a node that is about to run, and checks the sum. Call it instead of replica_load_finish.
 * Returns false if the node is damaged beyond repair, and must not start. */
bool replica_verify_loaded(struct replica *replica);
/* True if the loaded rows match their stored sum. The answer is valid only until the next base snapshot is taken. */
bool replica_has_right_sum(const struct replica *replica);
/* Makes the row "sum" for a base snapshot, without the addresses of the members. A restore or a recovery stores this
 * row as it is, after replica_apply_log, because the new cluster has no addresses yet. Returns false if the base
 * snapshot is below LEVEL_SUM, and so needs no such row. */
bool replica_sum_anew(struct replica *replica, const struct raft_base *base, struct raft_record *ret_row);

/* --- for the files of replica/ --- */

/* The sum of a base snapshot covers the records of the lock table, the addresses of the members, and two more rows.
 * born_hash is the hash of the row that says when the cluster was created (clock.c). acked_hash is the hash of the row
 * that says which entries the voters have acknowledged (rollback_guard.c). */
struct stored_rows {
        struct base_sum sum; /* over the rows that were loaded */
        uint32_t born_hash, acked_hash;
};

/* Marks this node as damaged. Does nothing if it is damaged already. */
void damage_begin(struct replica *replica, enum damage damage);
/* Call this when a snapshot has replaced the table. */
void damage_end(struct replica *replica);
/* Call this with each row that is loaded. */
void damage_count_row(struct stored_rows *stored, const struct raft_record *row);
/* Makes the row "sum" for the base snapshot that was just taken. Returns false if that base snapshot is below
 * LEVEL_SUM, and so needs no such row. */
bool damage_write_sum(struct replica *replica, struct raft_record *ret_row);

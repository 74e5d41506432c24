/* damage.h - a node notices that its lock table is wrong, and stops using it (SAFETY.md U1, U4, U5).
 *
 * A wrong table could grant a lock twice. So a damaged node applies no entries, decides no requests, and answers
 * nothing from its table. It reports the damage to the other members (compare.c), and the leader repairs it by sending
 * a snapshot (raft/repair.h). Answers that depend on its table wait until then.
 *
 * A restart must not make the node forget that it is damaged. The rows on disk have a checksum, the row "sum"
 * (sum_row.h), which the node checks at each start. But a wrong table can have a matching checksum, for example
 * if the node was outvoted. The node then stores a wrong checksum on purpose, so that the next start finds the damage
 * again. */
#pragma once

#include "replica/replica.h"
#include "replica/sum_row.h"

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

/* --- for the files of replica/ --- */

/* Marks this node as damaged. Does nothing if it is damaged already. */
void damage_begin(struct replica *replica, enum damage damage);
/* Call this when a snapshot has replaced the table. */
void damage_end(struct replica *replica);
/* Returns true once after damage that a restart would not find. The caller must then store a wrong sum. */
bool damage_take_spoil_request(struct replica *replica);

/* damage.h - a node notices that its table is wrong, and stops using it (U1, U4, U5).
 *
 * A damaged node applies nothing, decides nothing, and answers nothing from its table. compare.c tells the leader,
 * which sends a snapshot (raft/repair.h). Requests of clients wait for that. */
#pragma once

#include "raft/base_sum.h"
#include "replica/replica.h"

/* How the node noticed it. */
enum damage {
        DAMAGE_NONE,
        DAMAGE_ROWS,     /* the stored rows are malformed, or do not have their sum */
        DAMAGE_ENTRY,    /* the next entry does not fit the table */
        DAMAGE_OUTVOTED, /* a majority of the voters has another table */
};

enum damage replica_damage(const struct replica *replica);
/* A damaged node is the only voter, so nobody can repair it. */
bool replica_is_beyond_repair(const struct replica *replica);
/* The number of repairs since this process started. */
uint64_t replica_repair_count(const struct replica *replica);
/* The rows on disk turned out to be wrong while the node runs. The only voter goes on with its table in memory. */
void replica_distrust_disk(struct replica *replica);

/* --- loading --- */

/* A stored row cannot be loaded. True: loading goes on, and the node will ask for a repair. */
bool replica_skip_bad_row(struct replica *replica);
/* Ends the loading of a node that will run, in the place of replica_load_finish. False: it must not start. */
bool replica_verify_loaded(struct replica *replica);
/* Valid after loading, until the next base snapshot. */
bool replica_has_right_sum(const struct replica *replica);
/* After replica_apply_log: the row "sum" of a new cluster, which has this base snapshot and no addresses.
 * False: its feature level has no such row. */
bool replica_sum_anew(struct replica *replica, const struct raft_base *base, struct raft_record *ret_row);

/* --- for the files of replica/ --- */

/* The sum and row hashes of a base snapshot. The table and the directory keep the hashes of their own rows. */
struct stored_rows {
        struct base_sum sum; /* as they were loaded */
        uint32_t born_hash, acked_hash;
};

void damage_begin(struct replica *replica, enum damage damage);
/* A snapshot was installed. */
void damage_end(struct replica *replica);
/* Call it with each row that is loaded. */
void damage_count_row(struct stored_rows *stored, const struct raft_record *row);
/* The row "sum" of the base snapshot that was just taken. False: its feature level has no such row. */
bool damage_write_sum(struct replica *replica, struct raft_record *ret_row);

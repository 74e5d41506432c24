/* sum_row.h - checks and makes the checksum of a base snapshot, which is the state as the database stores it.
 *
 * A bad disk can change or lose a row without any error. So the row "sum" has the sum of the hashes of all other rows
 * (SAFETY.md U1). raft/base_sum.h has its format. */
#pragma once

#include "raft/base_sum.h"
#include "replica/replica.h"

/* The sum of a base snapshot covers the records of the lock table, the addresses of the members, and two more rows.
 * born_hash is the hash of the row that says when the cluster was created (born_row.h). acked_hash is the hash of the
 * row that says which entries the voters have acknowledged (acked_row.h). */
struct stored_rows {
        struct base_sum sum; /* over the rows that were loaded */
        uint32_t born_hash, acked_hash;
};

/* Call this with each row that is loaded. */
void damage_count_row(struct stored_rows *stored, const struct raft_record *row);
/* Makes the row "sum" for the base snapshot that was just taken. Returns false if that base snapshot is below
 * LEVEL_SUM, and so needs no such row. */
bool damage_write_sum(struct replica *replica, struct raft_record *ret_row);
/* True if the loaded rows match their stored sum. The answer is valid only until the next base snapshot is taken. */
bool replica_has_right_sum(const struct replica *replica);
/* Makes the row "sum" for a base snapshot, without the addresses of the members. A restore or a recovery stores this
 * row as it is, after replica_apply_log, because the new cluster has no addresses yet. Returns false if the base
 * snapshot is below LEVEL_SUM, and so needs no such row. */
bool replica_sum_anew(struct replica *replica, const struct raft_base *base, struct raft_record *ret_row);

/* acked_row.h - stores the acked index of each voter (raft/rollback_guard.h) in one row of the database. */
#pragma once

#include "replica/replica.h"

struct acked_row {
        struct bytes body; /* as the database has it; empty: the row must be written again */
        char label[ID128_TEXT_BYTES];
        bool is_due; /* the next base snapshot should be taken at once, for the sake of this row */
};

bool replica_is_acked_row(const struct raft_record *record);
/* Passes the stored indexes to Raft. It ignores a row of another cluster, or in an unknown format. */
void acked_row_load(struct acked_row *row, struct raft *raft, struct id128 cluster, const struct raft_record *record);

/* Appends the body of the row to *body. An element whose node is 0 is left out. Returns the number of the others. */
size_t acked_row_encode(const uint64_t nodes[LIMIT_VOTERS], const struct raft_acked acked[LIMIT_VOTERS],
                        struct bytes *body);
bool acked_row_has_body(const struct acked_row *row, const struct bytes *body);
/* Copies the body, and returns the record that the caller must write. That record points into *row. */
struct raft_record acked_row_update(struct acked_row *row, struct id128 cluster, const struct bytes *body);

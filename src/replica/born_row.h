/* born_row.h - stores the "birth" of the cluster, which is the wall-clock time at which its age was 0 (clock.h). */
#pragma once

#include "replica/replica.h"

/* A part of struct replica. */
struct born_row {
        uint64_t written_ms; /* the birth that the database has; 0: none, as after a snapshot has replaced it */
        char label[24];      /* this node's id as a text */
};

/* True if this is the row with the birth of the cluster. It is this node's own, and is not replicated. */
bool replica_is_born(const struct raft_record *record);
void replica_load_born(struct replica *replica, const struct raft_record *record);
/* Makes the row with the birth, for the next base snapshot. Returns false if no row needs to be written. */
bool replica_write_born(struct replica *replica, struct raft_record *ret_record);

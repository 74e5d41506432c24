/* clock.h - keeps the age of the cluster, also while it has no leader or all its nodes are off (SAFETY.md T8).
 *
 * Cluster time, the clock in the log, stands still while there is no leader. That is safe for leases, but a daily job
 * must be due after a day, even if the cluster was off all night. So periods are measured in the age, which is cluster
 * time plus all time without a leader.
 *
 * While a node hears a leader, it takes the age from that leader. Otherwise it counts on with its own monotonic clock.
 * That clock does not help across a restart. So the node also stores the "birth" of the cluster, which is the
 * wall-clock time at which the age was 0. After a restart, the node computes the age from the birth and its wall clock.
 * For example, the age is 2 hours at 20:00, so the birth is 18:00. After a start at 06:00, the age is 12 hours.
 *
 * In an election, each vote carries the voter's age, and the new leader takes the median, or the lower of two. So with
 * two or more voters, one clock that is ahead ends no period early. */
#pragma once

#include "replica/replica.h"

/* A part of struct replica. "Monotonic" times are values of replica->now. */
struct age {
        uint64_t ms;             /* this node's own count of the age */
        uint64_t counted_at_ms;  /* the monotonic time of that count; 0 until the first count after a start */
        uint64_t of_leader_ms;   /* the age according to the leader, when this node last looked */
        uint64_t doubt_until_ms; /* after a suspend, the leader's value may be outdated until this monotonic time */

        uint64_t born_ms;    /* the birth; 0: unknown */
        uint64_t written_ms; /* the birth that the database has; 0: none, as after a snapshot has replaced it */
        char row_label[24];  /* this node's id as a text, to which the row of the birth points */
};

/* replica.h declares the functions that count the age and read it. */

/* On an idle leader, appends an empty entry from time to time, so that the log records the cluster time. */
void replica_keep_time(struct replica *replica);

/* True if this is the row with the birth of the cluster. It is this node's own, and is not replicated. */
bool replica_is_born(const struct raft_record *record);
void replica_load_born(struct replica *replica, const struct raft_record *record);
/* Makes the row with the birth, for the next base snapshot. Returns false if no row needs to be written. */
bool replica_write_born(struct replica *replica, struct raft_record *ret_record);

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

/* A part of struct replica, which only clock.c changes. "Monotonic" times are values of replica->now. */
struct age {
        uint64_t ms;             /* this node's own count of the age */
        uint64_t counted_at_ms;  /* the monotonic time of that count; 0 until the first count after a start */
        uint64_t of_leader_ms;   /* the age according to the leader, when this node last looked */
        uint64_t doubt_until_ms; /* after a suspend, the leader's value may be outdated until this monotonic time */

        uint64_t born_ms; /* the birth; 0: unknown */
};

/* replica.h declares the functions that count the age and read it. */

/* On an idle leader, appends an empty entry from time to time, so that the log records the cluster time. */
void replica_keep_time(struct replica *replica);

/* Sets the birth that the database has stored, or 0 if it cannot be trusted. Call it before the first count. */
void age_set_birth(struct age *age, uint64_t born_ms);
/* True if the age and the birth have been computed since this node has started. */
bool age_has_counted(const struct age *age);

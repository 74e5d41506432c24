/* compare.h - the members compare their lock tables, to find a node whose table is wrong (SAFETY.md U3).
 *
 * All nodes apply the same entries, so their tables must be equal at the same index. A bug or bad memory can break
 * that. To notice it, each node computes the sum of its table, which is a checksum over all records. It sends the
 * latest sum, with its index, to all linked members.
 *
 * Two sums can be compared only if they have the same index. So all nodes compute their sums after the same entries,
 * such as the first entry in every ten seconds of cluster time. A node also computes its sum when no new entry has come
 * for a moment.
 *
 * If a majority of the voters agrees on a sum that differs from a node's own, that node is outvoted, and counts as
 * damaged (damage.h). This can happen to the leader too. There is one exception. If the cluster has only one voter,
 * that voter's table is no more trustworthy than a learner's. So a single voter outvotes only guests. */
#pragma once

#include "replica/replica.h"
#include "replica/table_reports.h"

/* A part of struct replica. Only compare.c changes it. */
struct comparison {
        struct table_reports reports;
        uint64_t applied_ms;     /* when the table last changed */
        uint64_t next_report_ms; /* when to send this node's report next */
};

/* Returns the report of a member, or of this node. Returns NULL if the member has sent none since it linked. */
const struct table_report *compare_report_of(const struct replica *replica, uint64_t node);
/* Returns the milliseconds since the member was last repaired, but at least 1. Returns 0 if the member reports no
 * recent repair. */
uint64_t compare_repaired_ago_ms(const struct replica *replica, const struct table_report *report);

/* --- for the files of replica/ --- */

/* Call this after each entry that is applied. previous_ms is the cluster time of the entry before it. */
void compare_after_entry(struct replica *replica, const struct raft_entry *entry, uint64_t previous_ms);
/* Forgets this node's sum. Call it when the table turns out to be damaged, or when a snapshot has replaced it. */
void compare_reset(struct replica *replica);
/* Makes this node's reports say, for a while, that it has just been repaired. */
void compare_note_repair(struct replica *replica);
/* Call this regularly. It computes the sum if no entry has come for a while, and sends this node's report if it is
 * due. */
void compare_tick(struct replica *replica);
/* Call this when the link to a member comes up, ends, or has lost messages. If the link is up, the member is sent this
 * node's report. Otherwise the member's report is forgotten, and the remaining sums are compared again. */
void compare_link(struct replica *replica, uint64_t node);
/* Handles the report that a member has sent. If that member is damaged and this node leads, a repair may begin. */
void compare_message(struct replica *replica, uint64_t node, const struct node_sum *told);

/* compare.h - the members compare the sums of their tables (U3).
 *
 * A node notes its sum at entries that all nodes pick alike, and when no entry has come for a moment.
 * It reports the latest one to all linked members. Two sums are compared only if they have the same index.
 * A node is damaged if a majority of the voters of that index has one other sum. So a wrong leader is outvoted, too. */
#pragma once

#include "replica/replica.h"

/* One member's latest sum, and the result of its comparison. */
struct table_report {
        uint64_t node;
        uint64_t index, sum;        /* index 0: it has noted none */
        uint64_t equal_index;       /* the last entry at which both sums were equal, or 0. In this node's own report, a
                                     * majority and all linked voters had the same sum at that entry */
        uint64_t repaired_until_ms; /* it was repaired, and says so until this time */
        bool is_damaged;
        bool differs; /* from this node's, at the last comparison */
};

struct comparison {
        struct table_report own;
        struct table_report others[LIMIT_MEMBERS]; /* of linked members */
        size_t other_count;
        uint64_t voters[LIMIT_VOTERS]; /* as of own.index */
        size_t voter_count;
        uint64_t applied_ms;     /* when the table last changed */
        uint64_t next_report_ms; /* UINT64_MAX: all linked members have the report */
};

/* NULL: the member has reported nothing on its present link. node may be this node. */
const struct table_report *compare_report_of(const struct replica *replica, uint64_t node);
/* The time since the member's last repair, at least 1. 0: it reports none. */
uint64_t compare_repaired_ago_ms(const struct replica *replica, const struct table_report *report);

/* --- for the files of replica/ --- */

/* The entry was applied. previous_ms is the cluster time of the entry before it. */
void compare_after_entry(struct replica *replica, const struct raft_entry *entry, uint64_t previous_ms);
/* The table is damaged, or was replaced. */
void compare_reset(struct replica *replica);
void compare_tick(struct replica *replica);
/* The link to the member is new, has ended, or has lost messages. */
void compare_link(struct replica *replica, uint64_t node);
void compare_message(struct replica *replica, uint64_t node, const struct node_sum *told);

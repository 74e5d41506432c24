/* table_reports.h - keeps the checksum of each member's lock table, and finds out whether this node's is wrong.
 *
 * All nodes apply the same log, so their tables must have the same "sum" after the entry at the same index. Sums for
 * different indexes say nothing about each other. For example, A, B and C are the voters, and this node is A:
 *
 *   A (index, sum)   B         C         result
 *   (90, 7)          (90, 7)   (90, 7)   the table of A is confirmed at index 90
 *   (90, 7)          (90, 5)   (80, 3)   B differs, but either may be right
 *   (90, 7)          (90, 5)   (90, 5)   A is outvoted (SAFETY.md U3)
 *
 * The struct owns no memory, and begins as zeros. "raft" only tells the id of this node, and its links. */
#pragma once

#include "raft/raft.h"

/* The latest sum that one member has reported, and how it compares with this node's. */
struct table_report {
        uint64_t node;
        /* sum is the sum of the table after the log entry at this index. If index is 0, there is no sum yet. */
        uint64_t index, sum;
        /* The last index at which the member's sum was equal to this node's, or 0. In this node's own report, it is the
         * last index at which a majority of the voters, and all linked voters, had this node's sum. */
        uint64_t equal_index;
        /* After a repair of the member, the status mentions that repair until this time. */
        uint64_t repaired_until_ms;
        bool is_damaged;
        bool differs; /* its sum differed from this node's at the last comparison */
};

struct table_reports {
        struct table_report own;
        struct table_report others[LIMIT_MEMBERS]; /* of the linked members, in no order */
        size_t other_count;
        uint64_t voters[LIMIT_VOTERS]; /* the voters at the entry own.index */
        size_t voter_count;
};

/* Returns the report of a member or of this node, or NULL. */
const struct table_report *table_reports_find(const struct table_reports *reports, const struct raft *raft,
                                              uint64_t node);
/* Returns another member's report, and adds an empty one if it has none. Returns NULL if the array is full. */
struct table_report *table_reports_find_or_add(struct table_reports *reports, uint64_t node);
void table_reports_remove(struct table_reports *reports, uint64_t node);

/* Sets this node's sum. "configuration" must be the one at this index. Then all nodes count the same voters, and only
 * one sum can have a majority. */
void table_reports_set_own(struct table_reports *reports, uint64_t index, uint64_t sum,
                           const struct raft_configuration *configuration);
/* Forgets this node's sum, and who differed from it. */
void table_reports_clear_own(struct table_reports *reports);

enum table_verdict { TABLE_UNDECIDED, TABLE_CONFIRMED, TABLE_OUTVOTED };

/* Compares this node's sum with all others, and notes the results in the fields "differs" and "equal_index". */
enum table_verdict table_reports_compare(struct table_reports *reports, const struct raft *raft, bool can_be_outvoted);

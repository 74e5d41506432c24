/* reach.h - finds voters that are absent, and voters that run but have no link to each other.
 *
 * Two followers may be unable to reach each other, for example because of a firewall. That is called a gap. The cluster
 * works as long as the leader reaches both, so nobody would notice the gap until the leader fails and the two followers
 * cannot elect a new leader. To find gaps early, each voter reports to all members which voters it is linked to.
 *
 * A voter is absent if none of the reporting voters has a link to it, or if it does not answer the leader. The reports
 * also say how long each absence has lasted. So even a node that has just started knows how long a voter has been
 * absent (O2).
 *
 * All this only serves the status and the list of problems. Elections and locks do not depend on it. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

/* A member is silent if it has not answered the leader for this many election timeouts. A working member answers
 * at least twice in each timeout, even an idle learner (C7). */
#define REACH_SILENT_TIMEOUTS 10
/* The number of pairs of voters, and so the largest number of gaps. */
#define REACH_GAPS (LIMIT_VOTERS * (LIMIT_VOTERS - 1) / 2)

struct replica;
struct node_message;

/* Two voters that both run, but have no link to each other. */
struct reach_gap {
        uint64_t one, other;
        uint64_t from_ms; /* the gap is reported from this time on; until then the link may still come up */
};

struct reach_absence {
        uint64_t node; /* the absent voter; 0: this element is unused */
        /* When the absence began, on this node's clock. It is negative if the absence began before that clock
         * started. */
        int64_t since_ms;
        /* If true, since_ms is when the voter was last seen. If false, the reporting node has never seen the voter, and
         * since_ms is when the reporting node first noticed the absence. */
        bool was_seen;
};

struct reach {
        /* "own" is what this node sees. It is computed on every member, but own.node is set, and the report is sent,
         * only on a voter. "others" has the latest report of each linked sender. */
        struct reach_report {
                uint64_t node;                 /* the voter that reports; 0: this report is unused */
                uint64_t linked[LIMIT_VOTERS]; /* the voters that it is linked to; unused elements are 0 */
                struct reach_absence absent[LIMIT_VOTERS];
        } own, others[2 * LIMIT_VOTERS];
        /* The index of the configuration for which this node's report was computed, and when to compute it again. */
        uint64_t configuration_index, next_look_ms;
        struct reach_gap gaps[REACH_GAPS];
        size_t gap_count;
        uint64_t present[LIMIT_VOTERS]; /* the voters that were not absent at the last check; unused elements are 0 */
};

/* Fills ret_gaps with the gaps that have lasted long enough to be reported. Returns their number. */
size_t reach_gaps(const struct replica *replica, struct reach_gap ret_gaps[REACH_GAPS]);
/* Returns the age in milliseconds of this voter's oldest gap, but at least 1. A gap counts here even if it is too young
 * for reach_gaps. Returns 0 if the voter has no gap. */
uint64_t reach_apart_ms(const struct replica *replica, uint64_t node);
/* Returns for how many milliseconds this voter has been absent, but at least 1. Returns 0 if it is not absent, or is
 * not a voter. */
uint64_t reach_absent_ms(const struct replica *replica, uint64_t node);

/* Call this regularly. It recomputes this node's report when that is due. */
void reach_tick(struct replica *replica);
/* Call this when the link to a node comes up, ends, or has lost messages. */
void reach_link(struct replica *replica, uint64_t node);
/* Stores the report that another node has sent. */
void reach_message(struct replica *replica, uint64_t node, const struct node_message *message);

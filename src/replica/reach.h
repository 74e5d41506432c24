/* reach.h - voters that run, but are not linked to each other.
 *
 * The cluster works while its leader reaches them, and so nothing else shows that they could not elect a new one.
 * Each voter tells all members to which voters it is linked. No decision depends on this.
 *
 * A voter is absent if no voter in sight is linked to it, or if it does not answer the leader. The voters also tell
 * since when, so a node that has just started knows it too (O2). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

#define REACH_GAPS (LIMIT_VOTERS * (LIMIT_VOTERS - 1) / 2)

struct replica;
struct node_message;

struct reach_gap {
        uint64_t one, other;
        uint64_t from_ms; /* the gap counts from this time on; until then the link may still come up */
};

struct reach_absence {
        uint64_t node;    /* 0: none */
        int64_t since_ms; /* it may be before the start of this node's clock */
        bool was_seen;    /* true: since_ms is the last sighting; false: the start of the search */
};

struct reach {
        struct reach_report {
                uint64_t node;                 /* 0: none */
                uint64_t linked[LIMIT_VOTERS]; /* 0: none */
                struct reach_absence absent[LIMIT_VOTERS];
        } own, others[2 * LIMIT_VOTERS];
        uint64_t configuration_index, next_look_ms;
        struct reach_gap gaps[REACH_GAPS];
        size_t gap_count;
        uint64_t present[LIMIT_VOTERS]; /* the voters that were not absent at the last look; 0: none */
};

/* The gaps that count now. Returns their number. */
size_t reach_gaps(const struct replica *replica, struct reach_gap ret_gaps[REACH_GAPS]);
/* The age of the oldest gap of this voter, at least 1, also if that gap does not count yet. 0: it has none. */
uint64_t reach_apart_ms(const struct replica *replica, uint64_t node);
/* For how long this voter has been absent, at least 1. 0: it is not absent, or is no voter. */
uint64_t reach_absent_ms(const struct replica *replica, uint64_t node);

/* --- for replica.c --- */
void reach_tick(struct replica *replica);
/* The link to this node is new, has ended, or has lost messages. */
void reach_link(struct replica *replica, uint64_t node);
void reach_message(struct replica *replica, uint64_t node, const struct node_message *message);

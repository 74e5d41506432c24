/* reach_gap.h - finds "gaps": pairs of voters that both run, but have no link to each other.
 *
 * Suppose that a firewall separates two followers. The cluster works as long as the leader reaches both. So nobody
 * would notice until the leader fails, and the two cannot elect a new one. This finds such a pair early, from the
 * reports in which each voter lists its links (reach_report.h). */
#pragma once

#include "replica/reach_report.h"

/* The number of pairs of voters, and so the largest number of gaps. */
#define REACH_GAPS (LIMIT_VOTERS * (LIMIT_VOTERS - 1) / 2)

struct reach_gap {
        uint64_t one;
        uint64_t other;
        uint64_t from_ms; /* it counts as lasting from this time on; until then the link may still come up */
};

struct reach_gap_list {
        struct reach_gap items[REACH_GAPS];
        size_t count;
};

/* Replaces the list by the gaps that the reports show now. A gap that was in the list keeps its time. */
void reach_gap_list_update(struct reach_gap_list *list, const struct reach_reports *reports,
                           const struct reach_voters *voters, uint64_t now_ms);

/* Copies the lasting gaps to ret_gaps, and returns their number. */
size_t reach_gap_list_get_lasting(const struct reach_gap_list *list, uint64_t now_ms,
                                  struct reach_gap ret_gaps[REACH_GAPS]);

/* Returns 0 if the voter has no gap. Otherwise returns the age of its oldest gap, lasting or not, plus 1. */
uint64_t reach_gap_list_get_age_ms(const struct reach_gap_list *list, uint64_t voter, uint64_t now_ms);

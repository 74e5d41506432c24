/* usage.h - how near the cluster and its users are to a limit. quota.c implements it. */
#pragma once

#include "lock/table.h"

struct lock_usage {
        const char *account; /* as principal_account names it; NULL: the whole cluster. Valid until the table changes */
        uint64_t used, most;
};

/* Finds who uses the largest part of their limit. False: the counts include expired records, which only entries remove.
 */
bool lock_usage_find_highest(const struct lock_table *table, enum lock_limit limit, uint64_t cluster_ms,
                             struct lock_usage *ret_usage);

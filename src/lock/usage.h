/* usage.h - reports how near the cluster and its users are to a limit, so that an operator is warned before requests
 * are refused. quota.c implements it. */
#pragma once

#include "lock/table.h"

struct lock_usage {
        /* The user, such as "uid:1000@web1.1a2b3c4d", or NULL for the whole cluster. For users who share their limits,
         * such as the users of one guest, it is the name of their shared account. The string is valid until the table
         * changes. */
        const char *account;
        uint64_t used, most; /* the current count, and its limit */
};

/* Looks at one kind of limit, such as the number of locks. The cluster as a whole has such a limit, and so has each
 * user, except root of a trusted host. Reports the cluster or the user that has used the largest fraction of its limit.
 * A cluster that is near its limit always comes first.
 *
 * Returns false if the counts cannot be trusted at the moment, because they include expired records that no entry has
 * removed yet. */
bool lock_usage_find_highest(const struct lock_table *table, enum lock_limit limit, uint64_t cluster_ms,
                             struct lock_usage *ret_usage);

/* quota.h - checks a request against the limits of the cluster and of its user. Internal to lock/.
 *
 * The cluster can hold only so many locks, sessions, waiters, periods, results and jobs. A user other than root may
 * have a quarter of each, so that one user cannot stop the others. account.h does the counting.
 *
 * Only the leader checks a limit, when it decides. Applying an entry checks none, so nodes whose versions have
 * different limits still get the same table.
 *
 * Both functions return 0 if the request fits. Otherwise they return the enum lock_limit that it would exceed, plus
 * LOCK_LIMIT_OF_USER if that is the user's limit. */
#pragma once

#include "lock/decide.h"

/* Checks the sum of what the table has, what the entries in flight may add, and what this change adds. */
uint64_t lock_quota_find_limit(const struct lock_table *table, const struct lock_flight *flight,
                               const struct lock_change *change, uint64_t cluster_ms);
/* Checks whether the table can record one more job, for a BEGIN or a DUE. in_flight is the number of new jobs that
 * entries in flight may add first. */
uint64_t lock_quota_find_job_limit(const struct lock_table *table, const struct lock_request *request,
                                   const struct principal *user, size_t in_flight);

/* quota.h - checks a request against the limits of the cluster and of its user. Internal to lock/.
 *
 * The cluster can hold only so many locks, sessions, waiters, periods (job.h), stored results of requests (repeat.h)
 * and jobs. One user may have a quarter of each, so that it cannot stop the others. A user also has a limit on the
 * total size of its lock names and of the descriptions of its holders. Root has no limits of its own, except on a
 * guest. account.h does the counting.
 *
 * Only the leader checks a limit, when it decides. Applying an entry checks no limit, so nodes whose versions have
 * different limits still get the same table.
 *
 * Both functions return 0 if the request fits. Otherwise they return the enum lock_limit that it would exceed, plus
 * LOCK_LIMIT_OF_USER if the limit is that of one user. */
#pragma once

#include "lock/decide.h"

/* Checks the sum of what the table has, what the entries in flight may add, and what this change adds. */
uint64_t lock_quota_find_limit(const struct lock_table *table, const struct lock_flight *flight,
                               const struct lock_change *change, uint64_t cluster_ms);
/* Checks whether the table can record one more job. "request" is a BEGIN or a DUE, the two requests that can create a
 * job. The parameter in_flight is the number of new jobs that the entries in flight may add before this one.
 *
 * A job with a schedule, --every or --once-for does not work without its record, and has the limit LIMIT_JOBS. Any
 * other job has the lower limit LIMIT_JOBS_PLAIN, so that such jobs cannot use up all records (ADD-ONS.md L11). */
uint64_t lock_quota_find_job_limit(const struct lock_table *table, const struct lock_request *request,
                                   const struct principal *user, size_t in_flight);

/* Root has no limits of its own, except on a guest. A guest is not trusted, so its root is limited like any user. */
bool lock_quota_is_trusted_root(const struct principal *user);

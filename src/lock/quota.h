/* quota.h - the limits of the cluster and of each user. Internal to lock/.
 *
 * Only the leader's decision checks a limit. So versions with different limits apply the same entries.
 * Both functions return 0, or the enum lock_limit that is exceeded. A user's limit also has LOCK_LIMIT_OF_USER. */
#pragma once

#include "lock/decide.h"

/* Counts the table, the entries in flight, and this change. */
uint64_t lock_quota_find_limit(const struct lock_table *table, const struct lock_flight *flight,
                               const struct lock_change *change, uint64_t cluster_ms);
/* The same for the job that a BEGIN or a DUE would record. in_flight: so many new jobs may come before it. */
uint64_t lock_quota_find_job_limit(const struct lock_table *table, const struct lock_request *request,
                                   const struct principal *user, size_t in_flight);

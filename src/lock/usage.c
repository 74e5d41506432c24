/* usage.c - finds out who is nearest to a limit: the cluster, or one user. quota.c enforces the limits. */
#include "lock/usage.h"

#include "lock/quota.h"
#include "lock/record.h"

/* Compares the fractions used / most, without a division. */
static bool is_fuller(const struct lock_usage *one, const struct lock_usage *other)
{
        return one->used * other->most > other->used * one->most;
}

static struct lock_usage measure_cluster(const struct lock_table *table, enum lock_limit limit)
{
        /* Bytes are not counted for the cluster. It is reported as empty, so that any user with bytes is higher. */
        if (limit == LOCK_LIMIT_BYTES)
                return (struct lock_usage){ .most = (uint64_t)LIMIT_USER_BYTES * LIMIT_USERS };
        if (limit == LOCK_LIMIT_JOBS)
                return (struct lock_usage){ .used = table->job_count, .most = LIMIT_JOBS };
        return (struct lock_usage){ .used = lock_table_count(table, limit),
                                    .most = lock_limit_most(limit, /* of_user= */ false) };
}

bool lock_usage_find_highest(const struct lock_table *table, enum lock_limit limit, uint64_t cluster_ms,
                             struct lock_usage *ret_usage)
{
        struct lock_usage highest = measure_cluster(table, limit);
        const uint64_t user_most = limit == LOCK_LIMIT_BYTES ? LIMIT_USER_BYTES : highest.most / LIMIT_USERS;

        /* The counts are too high while they include expired records, so report nothing then. The count of locks is
         * reported anyway. Its only expired records are lock-delays. Those are few, so they are no reason to suppress a
         * warning about too many locks. */
        if (limit != LOCK_LIMIT_LOCKS && lock_table_has_old((struct lock_table *)table, limit, cluster_ms))
                return false;

        /* One user at its limit must not hide that the whole cluster is near its own (ADD-ONS.md N7). */
        if (highest.used * 100 >= highest.most * LIMIT_NEAR_PERCENT) {
                *ret_usage = highest;
                return true;
        }

        const struct lock_account *account = NULL;
        while ((account = lock_account_next(&table->accounts, account))) {
                const struct lock_usage usage = {
                        .account = account->principal.text,
                        .used = account->counts[limit],
                        .most = user_most,
                };

                /* If a user is charged to a shared account, the limits apply only to that account. */
                if (account->shared || lock_quota_is_trusted_root(&account->principal))
                        continue;
                if (is_fuller(&usage, &highest))
                        highest = usage;
        }
        *ret_usage = highest;
        return true;
}

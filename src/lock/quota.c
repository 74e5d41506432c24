#include "lock/quota.h"

#include "format/rule.h"
#include "lock/record.h"
#include "lock/usage.h"

/* Root of a guest has the limits of a user. */
static bool is_trusted_root(const struct principal *user)
{
        return principal_is_root(user->text) && !principal_is_guest(user->text);
}

static size_t count_used(const struct lock_account *account, enum lock_limit limit)
{
        return account ? account->counts[limit] : 0;
}

/* A client must be able to cancel a request that a full table has refused. So cancels have a reserve. */
static bool is_over(const struct lock_change *change, enum lock_limit limit, bool of_user, size_t count)
{
        size_t most = lock_limit_most(limit, of_user);

        return count > (change->kind == LOCK_CHANGE_CANCEL ? most + most / LIMIT_CANCELS : most);
}

/* Only an entry forgets expired records. A full table that refused every entry would stay full, so it accepts one at a
 * time. */
static bool will_forget(const struct lock_table *table, const struct lock_flight *flight, enum lock_limit limit,
                        uint64_t cluster_ms)
{
        return lock_flight_adds(flight, LOCK_LIMIT_RESULTS) == 0 &&
               lock_table_has_old((struct lock_table *)table, limit, cluster_ms);
}

/* A watched job needs its record: for its due times, its alarm, or its key. */
static bool is_watched(enum lock_change_kind kind, uint16_t run)
{
        return kind == LOCK_CHANGE_DUE || (kind == LOCK_CHANGE_BEGIN && (run & (RUN_EVERY | RUN_ONCE_FOR)));
}

/* L11: the limit of jobs bounds the periods of watched jobs. A grant before a BEGIN makes no period. */
static bool is_exempt(const struct lock_change *change, enum lock_limit limit)
{
        if (limit != LOCK_LIMIT_PERIODS)
                return false;
        if (lock_change_wants(change->kind))
                return (change->period_ms & PERIOD_AT_BEGIN) != 0;
        return is_watched(change->kind, change->run) && !(change->run & RUN_UNRECORDED);
}

uint64_t lock_quota_find_limit(const struct lock_table *table, const struct lock_flight *flight,
                               const struct lock_change *change, uint64_t cluster_ms)
{
        const struct principal payer = principal_account(&change->principal);
        const struct lock_account *applied = lock_account_find(&table->accounts, &payer);
        const struct lock_account *in_flight = lock_flight_account(flight, &payer);
        bool is_root = is_trusted_root(&change->principal);
        size_t bytes = is_root ? 0 : lock_change_adds_bytes(change);

        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit <= LOCK_LIMIT_RESULTS; limit++) {
                size_t added = lock_change_adds(change, limit), of_user, of_all;
                bool user_is_over;

                if (added == 0 || is_exempt(change, limit))
                        continue;
                of_user = added + count_used(applied, limit) + count_used(in_flight, limit);
                of_all = added + lock_table_count(table, limit) + lock_flight_adds(flight, limit);
                user_is_over = !is_root && is_over(change, limit, true, of_user);
                if (!user_is_over && !is_over(change, limit, false, of_all))
                        continue;
                if (!will_forget(table, flight, limit, cluster_ms))
                        return user_is_over ? LOCK_LIMIT_OF_USER | limit : limit;
        }
        if (bytes == 0)
                return 0;
        bytes += count_used(applied, LOCK_LIMIT_BYTES) + count_used(in_flight, LOCK_LIMIT_BYTES);
        return bytes > LIMIT_USER_BYTES ? LOCK_LIMIT_OF_USER | LOCK_LIMIT_BYTES : 0;
}

uint64_t lock_quota_find_job_limit(const struct lock_table *table, const struct lock_request *request,
                                   const struct principal *user, size_t in_flight)
{
        const struct period_record *period = lock_table_get_period(table, &request->name);
        const struct principal payer = principal_account(user);
        size_t of_user = count_used(lock_account_find(&table->accounts, &payer), LOCK_LIMIT_JOBS);
        size_t most = is_watched(request->kind, request->run) ? LIMIT_JOBS : LIMIT_JOBS_PLAIN;
        bool is_root = is_trusted_root(user);

        /* An alarm is a job, and other jobs must not crowd it out. */
        if ((period && period->job) || (is_root && rule_is_reserved(request->name.text)))
                return 0;
        if (!is_root && of_user + in_flight >= most / LIMIT_USERS)
                return LOCK_LIMIT_OF_USER | LOCK_LIMIT_JOBS;
        return table->job_count + in_flight >= most ? LOCK_LIMIT_JOBS : 0;
}

static struct lock_usage measure_cluster(const struct lock_table *table, enum lock_limit limit)
{
        /* Only users have a limit of bytes. */
        if (limit == LOCK_LIMIT_BYTES)
                return (struct lock_usage){ .most = (uint64_t)LIMIT_USER_BYTES * LIMIT_USERS };
        if (limit == LOCK_LIMIT_JOBS)
                return (struct lock_usage){ .used = table->job_count, .most = LIMIT_JOBS };
        return (struct lock_usage){ .used = lock_table_count(table, limit), .most = lock_limit_most(limit, false) };
}

bool lock_usage_find_highest(const struct lock_table *table, enum lock_limit limit, uint64_t cluster_ms,
                             struct lock_usage *ret_usage)
{
        struct lock_usage highest = measure_cluster(table, limit);
        const uint64_t share = highest.most / LIMIT_USERS;

        /* An expired lock delay is rare, and must not hide the held locks. */
        if (limit != LOCK_LIMIT_LOCKS && lock_table_has_old((struct lock_table *)table, limit, cluster_ms))
                return false;
        for (const struct lock_account *each = NULL; (each = lock_account_next(&table->accounts, each));)
                if (!each->guest && !is_trusted_root(&each->principal) &&
                    each->counts[limit] * highest.most > highest.used * share)
                        highest = (struct lock_usage){ each->principal.text, each->counts[limit], share };
        *ret_usage = highest;
        return true;
}

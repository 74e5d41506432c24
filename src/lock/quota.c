/* quota.c - compares the counts of the accounts with the limits. It implements quota.h, which refuses requests, and
 * usage.h, which reports how near a limit is.
 *
 * An enum lock_limit names one thing that is counted, such as locks or sessions. An "account" has these counts for one
 * user. The table has accounts for the applied entries, and "flight" has others for the entries in flight. For example,
 * a user holds 90 locks, has 8 more in flight, and asks for 3. Then 101 must be within the user's limit. The same sum
 * over all users must be within the cluster's limit. A user's limit is one share of the cluster's, and LIMIT_USERS is
 * the number of shares.
 *
 * A job's run begins with a DUE request if the job has a schedule, and otherwise with a BEGIN. The field "run" has the
 * flags of a BEGIN. */
#include "lock/quota.h"

#include "format/rule.h"
#include "lock/record.h"
#include "lock/usage.h"

/* Root has no limits of its own, except on a guest. A guest is not trusted, so its root is limited like any user. */
static bool is_trusted_root(const struct principal *user)
{
        return principal_is_root(user->text) && !principal_is_guest(user->text);
}

static size_t count_used(const struct lock_account *account, enum lock_limit limit)
{
        return account ? account->counts[limit] : 0;
}

/* A client must be able to cancel a request even when the table is full, and each cancel adds a result to the table. So
 * a cancel may exceed the limit "most" by a sixteenth (1 / LIMIT_CANCELS). */
static bool is_over(const struct lock_change *change, size_t count, size_t most)
{
        return count > (change->kind == LOCK_CHANGE_CANCEL ? most + most / LIMIT_CANCELS : most);
}

/* True if the change should be accepted although a limit is reached. Expired records are removed only while an entry is
 * applied, so a full table that refused every request would stay full for ever. So if some of the records that this
 * limit counts have expired, and no other request is in flight, the leader accepts this request. Applying its entry
 * then removes expired records.
 *
 * Each request adds one result, so the number of results in flight is the number of requests in flight. */
static bool would_remove_expired(const struct lock_table *table, const struct lock_flight *flight,
                                 enum lock_limit limit, uint64_t cluster_ms)
{
        return lock_flight_adds(flight, LOCK_LIMIT_RESULTS) == 0 &&
               lock_table_has_old((struct lock_table *)table, limit, cluster_ms);
}

/* True if this request is for a job with a schedule, --every or --once-for. For the limits, all three kinds count as
 * "watched". Such a job does not work without its record, which stores its next due time, the time of its last success,
 * or the key of --once-for. */
static bool is_watched(enum lock_change_kind kind, uint16_t run)
{
        return kind == LOCK_CHANGE_DUE || (kind == LOCK_CHANGE_BEGIN && (run & (RUN_EVERY | RUN_ONCE_FOR)));
}

/* True if this limit does not apply to the change. Only the limit of periods has exceptions:
 * - A request for a lock (PREEMPT or WAIT) creates no period if it has the flag PERIOD_AT_BEGIN, the top bit of
 *   period_ms. The holder's later BEGIN request does.
 * - A watched job is already counted against the limit of jobs (L11). But at that limit, the leader may accept a run
 *   with the flag RUN_UNRECORDED. The job then gets no record, so the limit of periods applies after all. */
static bool is_exempt(const struct lock_change *change, enum lock_limit limit)
{
        if (limit != LOCK_LIMIT_PERIODS)
                return false;
        if (change->kind == LOCK_CHANGE_PREEMPT || change->kind == LOCK_CHANGE_WAIT)
                return (change->period_ms & PERIOD_AT_BEGIN) != 0;
        return is_watched(change->kind, change->run) && !(change->run & RUN_UNRECORDED);
}

uint64_t lock_quota_find_limit(const struct lock_table *table, const struct lock_flight *flight,
                               const struct lock_change *change, uint64_t cluster_ms)
{
        /* The payer is normally the user. But all users of a guest share one account, and so do all clients over
         * TCP. */
        const struct principal payer = principal_account(&change->principal);
        const struct lock_account *applied = lock_account_find(&table->accounts, &payer);
        const struct lock_account *in_flight = lock_flight_account(flight, &payer);
        bool is_root = is_trusted_root(&change->principal);
        size_t added_bytes = is_root ? 0 : lock_change_adds_bytes(change);

        /* Check locks, sessions, waiters, periods and results. Bytes follow below, and jobs have their own function. */
        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit < LOCK_LIMIT_END; limit++) {
                size_t added = lock_change_adds(change, limit);

                if (added == 0 || is_exempt(change, limit))
                        continue;
                size_t used_by_user = added + count_used(applied, limit) + count_used(in_flight, limit);
                size_t used_by_all = added + lock_table_count(table, limit) + lock_flight_adds(flight, limit);
                size_t cluster_most = lock_limit_most(limit, /* of_user= */ false);
                bool user_is_over = !is_root && is_over(change, used_by_user, cluster_most / LIMIT_USERS);
                bool cluster_is_over = is_over(change, used_by_all, cluster_most);

                if ((user_is_over || cluster_is_over) && !would_remove_expired(table, flight, limit, cluster_ms))
                        return user_is_over ? LOCK_LIMIT_OF_USER | limit : limit;
        }
        if (added_bytes == 0)
                return 0;
        size_t bytes = added_bytes + count_used(applied, LOCK_LIMIT_BYTES) + count_used(in_flight, LOCK_LIMIT_BYTES);
        return bytes > LIMIT_USER_BYTES ? LOCK_LIMIT_OF_USER | LOCK_LIMIT_BYTES : 0;
}

uint64_t lock_quota_find_job_limit(const struct lock_table *table, const struct lock_request *request,
                                   const struct principal *user, size_t in_flight)
{
        const struct period_record *period = lock_table_get_period(table, &request->name);
        const struct principal payer = principal_account(user);
        size_t used_by_user = count_used(lock_account_find(&table->accounts, &payer), LOCK_LIMIT_JOBS);
        size_t most = is_watched(request->kind, request->run) ? LIMIT_JOBS : LIMIT_JOBS_PLAIN;
        bool is_root = is_trusted_root(user);

        /* A job that has a record needs no new record. If root runs one of dlock's own jobs, such as an alarm, that job
         * always gets a record, so that other jobs cannot crowd it out. */
        if ((period && period->job) || (is_root && rule_is_reserved(request->name.text)))
                return 0;
        if (!is_root && used_by_user + in_flight >= most / LIMIT_USERS)
                return LOCK_LIMIT_OF_USER | LOCK_LIMIT_JOBS;
        return table->job_count + in_flight >= most ? LOCK_LIMIT_JOBS : 0;
}

static struct lock_usage measure_cluster(const struct lock_table *table, enum lock_limit limit)
{
        /* Bytes are not counted for the cluster. It is reported as empty, so that any user with bytes is higher. */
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
        const uint64_t user_most = limit == LOCK_LIMIT_BYTES ? LIMIT_USER_BYTES : highest.most / LIMIT_USERS;

        /* The counts are too high while they include expired records, so report nothing then. The count of locks is
         * reported anyway. Its only expired records are lock-delays. Those are few, so they are no reason to suppress a
         * warning about too many locks. */
        if (limit != LOCK_LIMIT_LOCKS && lock_table_has_old((struct lock_table *)table, limit, cluster_ms))
                return false;
        /* Find the account that has used the largest fraction of its limit, if that is more than the cluster has used.
         * The products compare count / user_most with used / most without a division.
         *
         * A user who is charged to a shared account is skipped, because the limits apply only to that account. */
        for (const struct lock_account *each = NULL; (each = lock_account_next(&table->accounts, each));)
                if (!each->shared && !is_trusted_root(&each->principal) &&
                    each->counts[limit] * highest.most > highest.used * user_most)
                        highest = (struct lock_usage){ each->principal.text, each->counts[limit], user_most };
        *ret_usage = highest;
        return true;
}

/* quota.c - compares the counts of the accounts with the limits.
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

/* Each check returns this, or else the exceeded limit. A limit of the user has the flag LOCK_LIMIT_OF_USER. */
#define WITHIN_LIMITS 0

bool lock_quota_is_trusted_root(const struct principal *user)
{
        return principal_is_root(user->text) && !principal_is_guest(user->text);
}

static size_t count_used(const struct lock_account *account, enum lock_limit limit)
{
        return account ? account->counts[limit] : 0;
}

/* --- three exceptions: cancels, expired records, and periods that are counted elsewhere --- */

/* A client must be able to cancel a request even when the table is full, and each cancel adds a result to the table. So
 * a cancel may exceed the limit "most" by a sixteenth (1 / LIMIT_CANCELS). */
static bool is_over(const struct lock_change *change, size_t count, size_t most)
{
        if (change->kind == LOCK_CHANGE_CANCEL)
                return count > most + most / LIMIT_CANCELS;
        return count > most;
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
        if (kind == LOCK_CHANGE_BEGIN)
                return (run & (RUN_EVERY | RUN_ONCE_FOR)) != 0;
        return kind == LOCK_CHANGE_DUE;
}

/* A "period" is the record that keeps a lock from being used again too soon. True if the limit of periods does not
 * apply to this change. */
static bool is_period_counted_elsewhere(const struct lock_change *change)
{
        const bool asks_for_lock = change->kind == LOCK_CHANGE_PREEMPT || change->kind == LOCK_CHANGE_WAIT;

        /* With this flag, the top bit of period_ms, only the holder's later BEGIN creates the period. */
        if (asks_for_lock)
                return (change->period_ms & PERIOD_AT_BEGIN) != 0;
        /* At the limit of jobs, the leader may accept a run without a record of its job. Only its period remains. */
        if (change->run & RUN_UNRECORDED)
                return false;
        /* A watched job counts against the limit of jobs instead (ADD-ONS.md L11). */
        return is_watched(change->kind, change->run);
}

/* --- the limits of all records except jobs --- */

/* The counts of whoever pays for a change. That is normally its user. But all users of a guest share one account, and
 * so do all clients over TCP. */
struct payer {
        const struct lock_account *applied;   /* NULL: all counts are 0 */
        const struct lock_account *in_flight; /* likewise */
        bool has_limits;
};

static struct payer find_payer(const struct lock_table *table, const struct lock_flight *flight,
                               const struct principal *user)
{
        const struct principal account = principal_account(user);

        return (struct payer){
                .applied = lock_account_find(&table->accounts, &account),
                .in_flight = lock_flight_account(flight, &account),
                .has_limits = !lock_quota_is_trusted_root(user),
        };
}

static size_t count_used_by(const struct payer *payer, enum lock_limit limit)
{
        return count_used(payer->applied, limit) + count_used(payer->in_flight, limit);
}

static uint64_t check_count(const struct lock_table *table, const struct lock_flight *flight, const struct payer *payer,
                            const struct lock_change *change, enum lock_limit limit)
{
        const size_t added = lock_change_adds(change, limit);

        if (added == 0)
                return WITHIN_LIMITS;
        if (limit == LOCK_LIMIT_PERIODS && is_period_counted_elsewhere(change))
                return WITHIN_LIMITS;

        const size_t cluster_most = lock_limit_most(limit, /* of_user= */ false);
        const size_t used_by_all = lock_table_count(table, limit) + lock_flight_adds(flight, limit);

        if (payer->has_limits && is_over(change, count_used_by(payer, limit) + added, cluster_most / LIMIT_USERS))
                return LOCK_LIMIT_OF_USER | limit;
        if (is_over(change, used_by_all + added, cluster_most))
                return limit;
        return WITHIN_LIMITS;
}

/* Only users have a limit of bytes. */
static uint64_t check_bytes(const struct payer *payer, const struct lock_change *change)
{
        if (!payer->has_limits)
                return WITHIN_LIMITS;

        const size_t added = lock_change_adds_bytes(change);
        if (added > 0 && count_used_by(payer, LOCK_LIMIT_BYTES) + added > LIMIT_USER_BYTES)
                return LOCK_LIMIT_OF_USER | LOCK_LIMIT_BYTES;
        return WITHIN_LIMITS;
}

uint64_t lock_quota_find_limit(const struct lock_table *table, const struct lock_flight *flight,
                               const struct lock_change *change, uint64_t cluster_ms)
{
        const struct payer payer = find_payer(table, flight, &change->principal);

        /* Check locks, sessions, waiters, periods and results. Jobs have their own function. */
        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit < LOCK_LIMIT_END; limit++) {
                const uint64_t exceeded = check_count(table, flight, &payer, change, limit);

                if (exceeded != WITHIN_LIMITS && !would_remove_expired(table, flight, limit, cluster_ms))
                        return exceeded;
        }
        return check_bytes(&payer, change);
}

/* --- the limit of jobs --- */

uint64_t lock_quota_find_job_limit(const struct lock_table *table, const struct lock_request *request,
                                   const struct principal *user, size_t in_flight)
{
        const struct period_record *period = lock_table_get_period(table, &request->name);
        const struct principal payer = principal_account(user);
        size_t used_by_user = count_used(lock_account_find(&table->accounts, &payer), LOCK_LIMIT_JOBS);
        size_t most = is_watched(request->kind, request->run) ? LIMIT_JOBS : LIMIT_JOBS_PLAIN;
        bool is_root = lock_quota_is_trusted_root(user);

        /* A job that has a record needs no new one. */
        if (period && period->job)
                return WITHIN_LIMITS;
        /* Other jobs must not crowd out those of dlock itself, such as an alarm. */
        if (is_root && rule_is_reserved(request->name.text))
                return WITHIN_LIMITS;
        if (!is_root && used_by_user + in_flight >= most / LIMIT_USERS)
                return LOCK_LIMIT_OF_USER | LOCK_LIMIT_JOBS;
        if (table->job_count + in_flight >= most)
                return LOCK_LIMIT_JOBS;
        return WITHIN_LIMITS;
}

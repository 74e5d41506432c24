/* job_reset.c - ends a period early, because it is reset or its user is evicted (SAFETY.md L10, L13).
 *
 * A job must not run again during its "period". The period belongs to the hold that used it last (period->token), and
 * to the user of that hold (period->account, which is NULL if that user is unknown).
 *
 * A job is stored in the record of its period. lock_job_read decodes a copy, which is all zero if there is no job, and
 * lock_job_write stores it. job->runs[0] is the last run. */
#include <string.h>

#include "lock/jobs/job_apply.h"

static bool belongs_to(const struct period_record *period, const char *user)
{
        return period->account && lock_job_is_user(&period->account->principal, user);
}

/* --- a reset --- */

/* The alarm expects regular runs of a job with --every, and a reset tells it to stop expecting them. But Bob could take
 * the lock of Alice's job without a run, and reset the period that now belongs to him. That must not silence her alarm.
 * So unless root asks, the period must still belong to the user of the last run.
 *
 * The leader has already checked that "by" may reset this period (replica/admin.c). */
static bool may_end_expectation(const struct period_record *period, const struct lock_job *job,
                                const struct principal *by)
{
        return by && (lock_job_is_user(by, PRINCIPAL_ROOT) || belongs_to(period, job->runs[0].user));
}

/* Ends the period early, if it still belongs to the hold with this token. "by" is the user who asked for the reset, or
 * NULL if no user did. Only a reset by a user allows an extra run. */
void lock_period_reset(struct lock_table *table, const struct lock_name *name, uint64_t token,
                       const struct principal *by)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        if (!period || period->token != token)
                return;
        if (!lock_job_read(period, &job)) {
                lock_period_forget(table, period);
                return;
        }
        if (by && table->level >= LEVEL_DUE)
                lock_job_allow_repeat(&job, period);
        lock_period_end_early(period);
        job.state.failures = 0;
        if (!lock_job_is_scheduled(&job.state) && may_end_expectation(period, &job, by)) {
                lock_job_prevent_false_recovery(&job, age_now_ms(table));
                job.state.expect_ms = 0;
        }
        lock_job_discard_undo(&job); /* taking a run back must not revert the reset */
        lock_job_write(table, period, &job);
}

/* --- an eviction ---
 *
 * An operator can evict a user of one host. That deletes the periods that belong to this user, and their jobs, unless
 * others still need a job. */

/* Operators evict root of a dead host, which may be a guest, to free its locks. That must not end the pause of a job,
 * or make the job's other hosts run the last due time again (SAFETY.md L13). */
static bool must_stay_unchanged(const struct period_record *period, const struct lock_job *job)
{
        const bool evicts_uid_0 = period->account && principal_is_root(period->account->principal.text);

        return evicts_uid_0 && (lock_job_has_pause(job) || job->hosts.count > 1);
}

/* True if somebody other than the evicted user relies on the job: root who has run it, or the owner of its schedule. */
static bool is_used_by_others(const struct period_record *period, const struct lock_job *job)
{
        const bool evicts_root = belongs_to(period, PRINCIPAL_ROOT);
        const bool evicts_ordinary_user = period->account && !evicts_root;

        for (const struct lock_run *run = job->runs; run < job->runs + job->run_count; run++) {
                /* Root is evicted on one host only, which is taken to be the host of the last run. */
                const bool is_root_evicted_there = evicts_root && strcmp(run->host, job->runs[0].host) == 0;

                if (strcmp(run->user, PRINCIPAL_ROOT) == 0 && !is_root_evicted_there)
                        return true;
        }
        return evicts_ordinary_user && lock_job_is_scheduled(&job->state) &&
               !belongs_to(period, job->state.schedule.user);
}

/* Called for each period that belongs to the evicted user. */
void lock_period_evict(struct lock_table *table, struct period_record *period)
{
        static const struct principal root = { sizeof(PRINCIPAL_ROOT) - 1, PRINCIPAL_ROOT };
        const struct lock_name name = lock_period_name(period);
        struct lock_job job;

        (void)lock_job_read(period, &job);
        if (must_stay_unchanged(period, &job))
                return;
        if (is_used_by_others(period, &job)) {
                lock_period_charge(table, period, &root); /* the period belongs to root from now on */
                lock_period_reset(table, &name, period->token, NULL);
        } else {
                lock_period_forget(table, period);
        }
}

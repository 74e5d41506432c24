/* job_decide.c - decides whether a run may begin, and whether a request about a job needs an entry
 * (SAFETY.md L3 to L7, L13).
 *
 * After a run, a job must not run again for some time, called its period. Only a failed run may be followed by a
 * "retry" within the period. A person can also end the period early, with "dlockctl reset-period".
 *
 * A job is stored in the record of its period. lock_job_read decodes a copy, which is all zero if there is no job.
 * job.runs[0] is the last run.
 *
 * Nothing here changes the table. A client that holds the lock asks to begin a run with one of two requests:
 *
 * - BEGIN, if its command line has no schedule. The leader accepts it when the period is over, or as a retry.
 * - DUE, if it has a schedule. The client sends the due time that it has computed, and the leader accepts one run
 *   for each due time, plus retries, and one more after a reset. */
#include <string.h>

#include "lock/jobs/job_users.h"

static bool has_same_note(struct holder_view one, struct holder_view other)
{
        struct holder a, b;

        return holder_get(one, &a) && holder_get(other, &b) && strcmp(a.note, b.note) == 0;
}

/* True if this BEGIN would run the job a second time within one period. With --once-for KEY, only an earlier run with
 * the same KEY counts. The KEY is the note of the holder. */
bool lock_job_is_repeated(const struct lock_table *table, const struct period_record *period,
                          const struct lock_job *job, const struct lock_record *hold, const struct lock_fields *begin,
                          uint64_t cluster_ms)
{
        if (begin->run & RUN_ONCE_FOR)
                return (job->state.kind & RUN_ONCE_FOR) && lock_table_age_ms(table, cluster_ms) < period->end_ms &&
                       has_same_note(job->state.holder, lock_record_holder(hold));
        /* A request is "in vain" if it comes too soon: both the stored period and the one that it asks for still
         * last. Both count from the start of the stored one. */
        return lock_record_is_in_vain(table, period, run_period_ms(begin->run, begin->period_ms), cluster_ms);
}

/* After several failures in a row, the next retry has to wait (SAFETY.md L6). Returns the age at which that wait ends,
 * or 0. */
uint64_t lock_job_backoff_end_ms(const struct lock_job *job)
{
        return job->state.failures >= LIMIT_JOB_FAILURES ? job->state.changed_ms + LIMIT_JOB_PAUSE_MS : 0;
}

/* True if the last run has failed, and this hold may try again now (SAFETY.md L4, L6). */
static bool may_retry(const struct period_record *period, const struct lock_job *job, const struct lock_record *hold,
                      uint64_t age_ms)
{
        /* period->token is the hold that used the period last. If it recorded no run, it may have succeeded. */
        const bool is_last_use_recorded = job->runs[0].token == period->token;
        /* The last run is surely over if another hold has the lock now, and has it alone. Shared locks have a crowd. */
        const bool is_last_run_over = hold->token != period->token && !hold->crowd;

        return is_last_use_recorded && is_last_run_over && job->state.failures > 0 &&
               age_ms >= lock_job_backoff_end_ms(job);
}

bool lock_job_may_begin(const struct lock_table *table, const struct lock_fields *begin, uint64_t cluster_ms)
{
        const struct period_record *period = lock_table_get_period(table, &begin->name);
        const struct lock_record *hold = lock_table_get_hold(table, &begin->name, begin->token);
        struct lock_job job;

        (void)lock_job_read(period, &job);
        /* A paused job must not run. The pause no longer counts once the job was removed on all its hosts. */
        if (lock_job_has_pause(&job) && lock_job_get_status(&job) != LOCK_JOB_GONE)
                return false;
        if (!lock_job_is_repeated(table, period, &job, hold, begin, cluster_ms))
                return true;
        /* Within the period only a retry may begin, and the client must ask for one. */
        return (begin->run & RUN_UNTIL_SUCCESS) && may_retry(period, &job, hold, lock_table_age_ms(table, cluster_ms));
}

/* Decides whether this DUE may begin a run, and of which kind that run is (base/due.h). */
enum due_verdict lock_job_judge(const struct lock_table *table, const struct lock_fields *due, uint64_t cluster_ms)
{
        const struct period_record *period = lock_table_get_period(table, &due->name);
        struct lock_job job;
        const struct lock_schedule *schedule = &job.state.schedule;

        /* Each hold gets only one run. The hold is exclusive, so no run of another hold can be in progress. */
        if (lock_job_read(period, &job) && job.runs[0].token == due->token)
                return DUE_SKIP;
        return due_judge(&(struct due_record){ .done_wall_ms = schedule->done_wall_ms,
                                               .next_wall_ms = schedule->next_wall_ms,
                                               .next_age_ms = schedule->next_age_ms,
                                               .tries = schedule->tries,
                                               .period_end_age_ms = period ? period->end_ms : 0,
                                               .may_repeat = job.state.may_repeat,
                                               .is_paused = lock_job_has_pause(&job) },
                         &due->due.start, lock_table_age_ms(table, cluster_ms));
}

/* Returns false if this request, which begins no run, needs no entry. There are three such requests:
 * - A DUE that "amends" the job pauses or resumes it, or changes its hosts. It is tried on a copy.
 * - Any other DUE declares the job's schedule. It always gets an entry, even if it will change nothing.
 * - A REMOVE_JOB needs an entry if the job is not removed yet, or if the asking host is still in the job's list. */
bool lock_job_would_change(const struct lock_table *table, const struct lock_fields *asked)
{
        const bool removes_job = asked->due.kind == 0; /* a REMOVE_JOB leaves asked->due empty */
        struct lock_job job;

        if (lock_due_amends(asked->due.kind))
                return lock_job_amend_copy(table, asked, &job);
        if (!removes_job)
                return true;
        return lock_job_read(lock_table_get_period(table, &asked->name), &job) &&
               (!job.state.is_removed || lock_job_hosts_find(&job.hosts, asked->holder) != 0);
}

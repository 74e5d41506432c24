/* job_decide.c - decides on the leader whether a job may run now (ADD-ONS.md L3 to L7, L13).
 *
 * A job is a command, such as a nightly backup, that several hosts try to run. A host first gets the job's lock. That
 * grant is a "hold", and is named by its token. Then the host asks to begin a run. A run starts a "period", in which
 * only a retry after a failure may follow. For example, with a period of 20 hours and --until-success:
 *
 *   01:00  host A asks   yes: there is no period, so one starts. The run fails.
 *   01:05  host B asks   yes: this is a retry. It succeeds.
 *   01:10  host C asks   no: the period lasts until 21:00.
 *
 * Nothing here changes the table. A job is stored in the record of its period, which is NULL for an unused lock.
 * lock_job_read() decodes a copy, which is all zero if there is no job. job.runs[0] is the newest run.
 *
 * cluster_ms is the time of the log. Periods are measured in the cluster's "age", which is computed from it. */
#include <string.h>

#include "lock/job_table.h"
#include "lock/job_users.h"

/* --- a job without a schedule: the request BEGIN --- */

/* The KEY of --once-for KEY travels as the note in the description of the holder. */
static bool has_same_key(const struct lock_job *job, const struct lock_record *hold)
{
        const bool last_run_had_key = job->state.kind & RUN_ONCE_FOR;
        struct holder last, current;

        if (!last_run_had_key)
                return false;
        if (!holder_get(job->state.holder, &last) || !holder_get(lock_record_holder(hold), &current))
                return false;
        return strcmp(last.note, current.note) == 0;
}

/* True if this BEGIN would run the job a second time within one period. begin->run has the options of the run. */
bool lock_job_is_repeated(const struct lock_table *table, const struct period_record *period,
                          const struct lock_job *job, const struct lock_record *hold, const struct lock_fields *begin,
                          uint64_t cluster_ms)
{
        /* With --once-for KEY, only the period of a run with the same KEY counts. */
        if (begin->run & RUN_ONCE_FOR)
                return has_same_key(job, hold) && lock_table_age_ms(table, cluster_ms) < period->end_ms;

        /* Otherwise the shorter of the stored and the wanted period counts. If the last run asked for 20 hours and this
         * one asks for 1, it is "in vain" only during the first hour. */
        const uint64_t wanted_ms = run_period_ms(begin->run, begin->period_ms);
        return lock_record_is_in_vain(table, period, wanted_ms, cluster_ms);
}

/* After several failures in a row, the next retry has to wait (ADD-ONS.md L6). Returns the age at which that wait ends,
 * or 0. */
uint64_t lock_job_backoff_end_ms(const struct lock_job *job)
{
        const uint64_t last_failure_ms = job->state.changed_ms;

        if (job->state.failures >= LIMIT_JOB_FAILURES)
                return last_failure_ms + LIMIT_JOB_PAUSE_MS;
        return 0;
}

/* period->token names the hold that used the lock last. If that hold recorded no run, it may have succeeded. */
static bool has_last_use_failed(const struct period_record *period, const struct lock_job *job)
{
        const bool is_recorded = job->runs[0].token == period->token;

        return is_recorded && job->state.failures > 0;
}

/* A run in progress counts as a failure too. It is surely over if another hold has the lock now, and has it alone. */
static bool is_last_use_over(const struct period_record *period, const struct lock_record *hold)
{
        const bool is_shared = hold->crowd != NULL;

        return hold->token != period->token && !is_shared;
}

/* True if the last run has failed, and this hold may try again now (ADD-ONS.md L4, L6). */
static bool may_retry(const struct period_record *period, const struct lock_job *job, const struct lock_record *hold,
                      uint64_t age_ms)
{
        return has_last_use_failed(period, job) && is_last_use_over(period, hold) &&
               age_ms >= lock_job_backoff_end_ms(job);
}

bool lock_job_may_begin(const struct lock_table *table, const struct lock_fields *begin, uint64_t cluster_ms)
{
        const struct period_record *period = lock_table_get_period(table, &begin->name);
        const struct lock_record *hold = lock_table_get_hold(table, &begin->name, begin->token);
        struct lock_job job;

        (void)lock_job_read(period, &job);
        /* A job of a named table runs only by its schedule. */
        if (lock_job_is_in_table(&job))
                return false;
        /* A paused job must not run. The pause no longer counts once the job was removed on all its hosts. */
        if (lock_job_has_pause(&job) && lock_job_get_status(&job) != LOCK_JOB_GONE)
                return false;
        if (!lock_job_is_repeated(table, period, &job, hold, begin, cluster_ms))
                return true;

        /* Within the period only a retry may begin, and the client must ask for one. */
        const bool wants_retry = begin->run & RUN_UNTIL_SUCCESS;
        return wants_retry && may_retry(period, &job, hold, lock_table_age_ms(table, cluster_ms));
}

/* --- a job with a schedule: the request DUE ---
 *
 * The client sends the time of the schedule for which it wants to run. base/due.h has the rules: one run for each such
 * time, plus retries, and one more if a person has allowed it. */

static struct due_record describe_schedule(const struct period_record *period, const struct lock_job *job)
{
        const struct lock_schedule *schedule = &job->state.schedule;

        return (struct due_record){
                .done_wall_ms = schedule->done_wall_ms,
                .next_wall_ms = schedule->next_wall_ms,
                .next_age_ms = schedule->next_age_ms,
                .tries = schedule->tries,
                .period_end_age_ms = period ? period->end_ms : 0,
                .may_repeat = job->state.may_repeat,
                .is_paused = lock_job_has_pause(job),
        };
}

enum due_verdict lock_job_judge(const struct lock_table *table, const struct lock_fields *due, uint64_t cluster_ms)
{
        const struct period_record *period = lock_table_get_period(table, &due->name);
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);

        /* Each hold gets only one run. The hold is exclusive, so no run of another hold can be in progress. */
        if (is_job && job.runs[0].token == due->token)
                return DUE_SKIP;
        /* A host with an old file of a named table must not run what the newest one has changed (ADD-ONS.md L57). */
        if (lock_job_is_deleted(&job))
                return DUE_SKIP;
        if (lock_job_is_in_table(&job) && !lock_job_has_schedule_of(&job, due))
                return DUE_SKIP;

        const struct due_record record = describe_schedule(period, &job);
        return due_judge(&record, &due->due.start, lock_table_age_ms(table, cluster_ms));
}

/* --- requests that begin no run --- */

static bool would_removal_change(const struct lock_table *table, const struct lock_fields *asked)
{
        struct lock_job job;

        if (!lock_job_read(lock_table_get_period(table, &asked->name), &job))
                return false;
        if (!job.state.is_removed)
                return true;
        /* Each of the job's hosts removes it separately, and is then taken off its list. */
        return lock_job_hosts_find(&job.hosts, asked->holder) != 0;
}

/* Returns false if the request can be answered without an entry in the log. */
bool lock_job_would_change(const struct lock_table *table, const struct lock_fields *asked)
{
        const bool removes_job = asked->due.kind == 0; /* a REMOVE_JOB leaves asked->due empty */
        struct lock_job copy;

        /* To "amend" a job is to pause it, resume it, or change its hosts. That is tried on a copy. */
        if (lock_due_amends(asked->due.kind))
                return lock_job_amend_copy(table, asked, &copy);
        if (removes_job)
                return would_removal_change(table, asked);
        return true; /* a request that sets the schedule always gets an entry */
}

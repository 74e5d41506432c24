/* job_begin.c - applies a BEGIN: the log entry with which the holder of a lock begins a run of a job. This is for
 * command lines without a schedule. job_begin_due.c has the others.
 *
 * After a run, a job must not run again during its "period". Take a job with a period of 20 hours. The leader has
 * already accepted the run, as one of three kinds:
 *
 *   01:00  a first run   starts a period, which ends at 21:00
 *   02:00  a retry       follows a failed run, and leaves the period as it is (ADD-ONS.md L5)
 *   09:00  a repeat      follows a "reset", with which a person has ended the period early. It brings that period back,
 *                        so that the next regular run is not delayed (ADD-ONS.md L10)
 *
 * With --every, the cluster also expects a success at that interval. Without one, the alarm reports the job as late.
 *
 * The table stores a job as bytes in the struct period_record of its lock. So a change decodes a copy with
 * lock_job_read(), changes that, and stores it with lock_job_write(). A missing job is decoded as all zero. */
#include <assert.h>

#include "lock/job_apply.h"

/* All that is known of the run before anything changes. */
struct new_run {
        const struct lock_record *hold; /* the grant of the lock in which it takes place */
        uint16_t options;               /* the flags RUN_EVERY and so on, from base/run.h */
        uint64_t every_ms;              /* the interval of --every, if options has RUN_EVERY */
        uint64_t period_ms;
        bool is_retry;
        bool replaces_settings; /* its command line replaces the job's schedule or --every */
        bool starts_expecting;  /* lateness counts from now, and not from the last success */
};

static struct new_run describe_run(const struct lock_table *table, const struct lock_fields *begin,
                                   const struct period_record *period, const struct lock_job *job)
{
        struct new_run run = {
                .hold = lock_table_get_hold(table, &begin->name, begin->token),
                .options = begin->run,
                .every_ms = begin->period_ms,
                .period_ms = run_period_ms(begin->run, begin->period_ms),
        };

        assert(run.hold);

        /* If a job runs a second time within one period, the leader has accepted that as a retry. */
        if (period && period->job)
                run.is_retry = lock_job_is_repeated(table, period, job, run.hold, begin, table->last_cluster_ms);

        /* Any user can make the cluster expect a success, but only the owner or root can take that away. An entry of
         * a lower level never does (SAFETY.md M8). */
        if (table->level >= LEVEL_DUE)
                run.replaces_settings = lock_job_may_change(table, period, job, &run.hold->account->principal);

        /* A reset can clear expect_ms, so the --every of a repeat does not count as new. */
        const bool had_every = job->state.expect_ms != 0 || job->state.may_repeat;
        const bool is_every_new = (run.options & RUN_EVERY) && !had_every;
        run.starts_expecting = job->run_count == 0 || is_every_new;

        return run;
}

static void drop_old_settings(struct lock_job *job, const struct new_run *run, uint64_t now_ms)
{
        /* A late job stays late only if one --every replaces another. Otherwise its lateness ends here, although no run
         * has succeeded, and the alarm must not call that a recovery. */
        const bool keeps_lateness = (run->options & RUN_EVERY) && !lock_job_is_scheduled(&job->state);

        if (!keeps_lateness)
                lock_job_prevent_false_recovery(job, now_ms);
        job->state.schedule = (struct lock_schedule){ .text = "" };
        job->state.expect_ms = 0;
        lock_job_revive(job); /* in case it was removed */
}

static void update_expectation(struct lock_job *job, const struct new_run *run, uint64_t now_ms)
{
        if (run->replaces_settings)
                drop_old_settings(job, run, now_ms);
        if (run->options & RUN_EVERY)
                job->state.expect_ms = run->every_ms;
        if (run->starts_expecting)
                job->state.expected_since_ms = now_ms;
}

/* If the job was reset, this run is its repeat. Otherwise nothing changes. */
static void take_repeat(const struct lock_table *table, struct period_record *period, struct lock_job *job,
                        const struct new_run *run)
{
        const uint64_t previous_options = job->state.kind;
        const bool has_key = (run->options & RUN_ONCE_FOR) || (previous_options & RUN_ONCE_FOR);

        /* The repeat of a job with a schedule must be a run for a due time. */
        if (lock_job_is_scheduled(&job->state))
                return;
        /* With --once-for KEY, a period counts for one key only, and is never continued. */
        if (!has_key)
                lock_period_continue_if_reset(table, period, &job->state, run->period_ms);
        lock_job_use_up_repeat(job);
}

static void record_run(struct lock_table *table, struct period_record *period, struct lock_job *job,
                       const struct new_run *run)
{
        lock_job_add_run(table, job, run->hold);
        update_expectation(job, run, age_now_ms(table));
        take_repeat(table, period, job, run);

        job->state.kind = run->options & (RUN_UNTIL_SUCCESS | RUN_ONCE_FOR);
        job->state.changed_ms = age_now_ms(table);
        /* A run counts as a failure until it has succeeded. */
        job->state.failures = run->is_retry ? job->state.failures + 1 : 1;

        period->names_user = true; /* the stored row of a job always includes its user */
        lock_job_write(table, period, job);
}

void lock_job_begin(struct lock_table *table, const struct lock_fields *begin)
{
        struct period_record *period = lock_table_get_period(table, &begin->name); /* NULL for an unused lock */
        struct lock_job job;

        (void)lock_job_read(period, &job);
        const struct new_run run = describe_run(table, begin, period, &job);

        /* If the command never starts, job_end.c restores what is saved here. */
        if (period)
                lock_job_save_undo(&job, period);
        period = lock_period_use(table, run.hold, &begin->name, run.is_retry ? KEEP_PERIOD : run.period_ms);

        /* A run is unrecorded if its client wants that, or if a limit of jobs is reached. Its period still applies. */
        if (!(run.options & RUN_UNRECORDED))
                record_run(table, period, &job, &run);
}

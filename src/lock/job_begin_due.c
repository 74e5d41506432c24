/* job_begin_due.c - applies the log entry that begins a run of a job with a schedule.
 *
 * Each such run belongs to a "due time" of the schedule, such as tonight at 03:00. Its client holds the job's lock. The
 * leader has already accepted the run, and change->verdict says as what:
 *
 *   DUE_FIRST    the first run for a new due time. Only this kind advances the schedule (ADD-ONS.md L7)
 *   DUE_RETRY    another run for the same due time, after a failure
 *   DUE_REPEAT   another run for the same due time, which a person has allowed with a "reset"
 *
 * A first run also starts a "period", in which command lines without a schedule cannot run the job. A reset ends it.
 *
 * The table stores a job as bytes in the struct period_record of its lock. So the entry decodes a copy, changes that,
 * and stores it. For a new job, the record is NULL and the copy is all zero. job->runs[0] is the newest run. */
#include <assert.h>

#include "lock/job_apply.h"
#include "lock/job_table.h"

/* Other hosts may still start the same job with --every, and only the period keeps them from running it again. It ends
 * two thirds of the way to the next due time, so those hosts skip this due time but not the next one.
 *
 * For example, an hourly job is due at 10:00, and begins at 10:05. Its period ends at 10:40, after 35 minutes. */
static uint64_t first_run_period_ms(const struct due_start *start)
{
        const uint64_t interval_ms = start->next_wall_ms - start->due_wall_ms;
        const uint64_t end_wall_ms = start->next_wall_ms - interval_ms / 3;

        if (start->now_wall_ms >= end_wall_ms)
                return 1; /* the shortest period, because 0 would mean KEEP_PERIOD */
        return MIN(end_wall_ms - start->now_wall_ms, LIMIT_PERIOD_MS);
}

/* True if the schedule on this user's command line becomes that of the job. */
static bool may_set_schedule(const struct lock_table *table, const struct period_record *period,
                             const struct lock_job *job, const struct principal *user)
{
        if (lock_job_is_in_table(job))
                return false;
        /* Root must not take over a job just by repeating it for its owner (ADD-ONS.md L14). */
        if (lock_job_repeats_for_other_user(table, job, user))
                return false;
        return !lock_job_is_scheduled(&job->state) || lock_job_may_change(table, period, job, user);
}

/* Returns the record of the new period. */
static struct period_record *begin_first_run(struct lock_table *table, const struct lock_fields *asked,
                                             const struct lock_record *hold, const struct period_record *old_period,
                                             struct lock_job *job)
{
        const bool sets_schedule = may_set_schedule(table, old_period, job, &hold->account->principal);

        lock_job_add_run(table, job, hold);
        struct lock_run *run = &job->runs[0];

        /* If due times were missed, the first of them is the one that the schedule has expected until now. */
        run->missed = asked->due.missed;
        if (asked->due.missed > 0)
                run->missed_wall_ms = job->state.schedule.next_wall_ms;

        if (sets_schedule)
                lock_job_adopt_schedule(table, &job->state, asked, run->user);
        lock_schedule_move(&job->state.schedule, &asked->due.start, age_now_ms(table));

        return lock_period_use(table, hold, &asked->name, first_run_period_ms(&asked->due.start));
}

/* Begins a retry or a repeat. Returns the record of the period, which is still that of the first run. */
static struct period_record *begin_further_run(struct lock_table *table, const struct lock_change *change,
                                               const struct lock_record *hold, struct lock_job *job)
{
        const uint64_t length_before_reset_ms = job->state.reset_end_ms - job->state.reset_start_ms;

        lock_job_add_run(table, job, hold);

        /* A repeat gets retries of its own. */
        if (change->verdict == DUE_REPEAT)
                job->state.schedule.tries = 0;

        struct period_record *period = lock_period_use(table, hold, &change->name, KEEP_PERIOD);
        lock_period_continue_if_reset(table, period, &job->state, length_before_reset_ms);
        return period;
}

/* If the command never starts, job_end.c takes the run back. It can set a schedule back only from a saved state, so
 * even a new job saves one. */
static void save_undo(struct lock_job *job, const struct period_record *period, const struct lock_record *hold)
{
        const struct period_record empty_period = { .client = hold->owner->id, .token = hold->token };

        lock_job_save_undo(job, period ? period : &empty_period);
}

/* Counts the new run as a try for the current due time, and as a failure until it has succeeded. */
static void count_try(struct lock_job *job, uint64_t now_ms)
{
        struct lock_schedule *schedule = &job->state.schedule;

        job->runs[0].due_wall_ms = schedule->done_wall_ms;
        lock_schedule_begin_run(schedule, now_ms);
        job->state.failures = schedule->tries;
}

void lock_job_begin_due(struct lock_table *table, const struct lock_change *change)
{
        const struct lock_record *hold = lock_table_get_hold(table, &change->name, change->token);
        struct period_record *period = lock_table_get_period(table, &change->name);
        struct lock_job job;

        assert(hold);
        (void)lock_job_read(period, &job);
        lock_job_forget_old_trouble(&job); /* a run brings a removed job back, without its old alarm */
        save_undo(&job, period, hold);

        /* The table may have forgotten the job since the verdict. Then even a retry counts as a first run. */
        const bool lacks_schedule = !lock_job_is_scheduled(&job.state);
        if (change->verdict == DUE_FIRST || lacks_schedule)
                period = begin_first_run(table, &change->fields, hold, period, &job);
        else
                period = begin_further_run(table, change, hold, &job);

        lock_job_use_up_repeat(&job); /* a reset allows only one run, of whichever kind */
        count_try(&job, age_now_ms(table));
        lock_job_store_due(table, period, &job, &change->fields);
}

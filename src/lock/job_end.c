/* job_end.c - applies the end of a run (ADD-ONS.md L3, L4, L8).
 *
 * A run counts as a failure from its start, until it has succeeded. It ends in one of three ways:
 * - Normally the release of the lock reports how the command has ended, and that is recorded.
 * - If the release says that the command never started, the run is "taken back", so that the job can run again.
 * - If the hold ends and its run still has no result, as when its host dies, the run is "lost".
 *
 * A job must not run again during its "period". A "hold" is one grant of the job's lock, and is named by its token.
 * period->token names the hold that used the period last.
 *
 * A job is stored in the record of its period. lock_job_read decodes a copy, which is all zero if there is no job, and
 * lock_job_write stores it. job->runs[0] is the newest run. While job->can_undo is set, job->undo has the state from
 * before that run. An older run can still be in progress only if the lock is shared. */
#include <string.h>

#include "lock/job_apply.h"

static bool is_newest(const struct lock_job *job, const struct lock_run *run)
{
        return run == &job->runs[0];
}

static bool has_due_time(const struct lock_run *run)
{
        return run->due_wall_ms != 0;
}

/* The schedule decides when the alarm goes off. The job may have lost it since the run began. */
static bool counts_for_schedule(const struct lock_job *job, const struct lock_run *run)
{
        return has_due_time(run) && lock_job_is_scheduled(&job->state);
}

/* --- a run with a result --- */

static void count_success(const struct lock_table *table, struct lock_job *job, const struct lock_run *run)
{
        if (counts_for_schedule(job, run))
                lock_schedule_succeed(&job->state.schedule, age_now_ms(table));
        /* If a newer run has begun in the meantime, that one has yet to succeed. */
        if (is_newest(job, run))
                job->state.failures = 0;
        lock_job_confirm_recovery(job);
        job->state.expected_since_ms = age_now_ms(table);
        job->succeeded_wall_ms = table->last_wall_ms;
}

static void count_failure(const struct lock_table *table, struct lock_job *job, const struct lock_run *run)
{
        const bool until_success = job->state.kind & RUN_UNTIL_SUCCESS;

        if (counts_for_schedule(job, run))
                lock_schedule_fail(&job->state.schedule, until_success, age_now_ms(table));
}

/* A holder can attach a text about its progress to its hold, the "state". Copies the last such text into the record of
 * its run, if the text fits (ADD-ONS.md L15). */
static void record_holder_state(const struct lock_table *table, struct lock_run *run, const struct lock_record *hold)
{
        struct holder holder;

        if (table->level >= LEVEL_RUN_STATE && holder_get(lock_record_holder(hold), &holder) &&
            strlen(holder.state) < sizeof(run->state))
                (void)strcpy(run->state, holder.state);
}

/* Records the result, and stores the job. An unknown result is ignored, so the run is then lost. */
static void end_run(struct lock_table *table, struct period_record *period, struct lock_job *job, struct lock_run *run,
                    const struct lock_record *hold, uint16_t result)
{
        /* A result may have flags with details, such as RUN_SIGNALED. In an entry of a lower level, such a result
         * counts as unknown (SAFETY.md M8). */
        const uint16_t end = table->level >= LEVEL_RUN_DETAILS ? run_without_details(result) : result;
        const bool has_succeeded = end == RUN_EXITED; /* the exit status is 0 */

        if (!run_is_end(end))
                return;
        run->end = end;
        run->took_ms = age_now_ms(table) - hold->age_ms;
        run->was_signaled = result & RUN_SIGNALED;
        run->has_killed_processes = result & RUN_KILLED_PROCESSES;
        record_holder_state(table, run, hold);

        job->state.changed_ms = age_now_ms(table);
        if (is_newest(job, run))
                lock_job_discard_undo(job);
        if (has_succeeded)
                count_success(table, job, run);
        else
                count_failure(table, job, run);
        lock_job_write(table, period, job);
}

/* --- a run that is taken back (ADD-ONS.md L3) --- */

enum undo {
        UNDO_IMPOSSIBLE, /* the run stays, and is lost */
        UNDO_RUN_ONLY,   /* the run is deleted, but the period goes on */
        UNDO_END_PERIOD, /* the run is deleted, and the period ends */
        UNDO_RESTORE,    /* the run is deleted, and the job and its period are as they were before it */
};

static enum undo choose_undo(const struct period_record *period, const struct lock_job *job, const struct lock_run *run)
{
        /* A run for a due time has advanced the schedule, and only the saved state can set that back. Such a run is
         * always the newest, because its hold is exclusive. */
        if (has_due_time(run) && !job->can_undo)
                return UNDO_IMPOSSIBLE;
        /* Another hold has used the period since. */
        if (period->token != run->token)
                return UNDO_RUN_ONLY;
        if (is_newest(job, run) && job->can_undo)
                return UNDO_RESTORE;
        return UNDO_END_PERIOD;
}

static void delete_run(struct lock_job *job, struct lock_run *run)
{
        const size_t position = (size_t)(run - job->runs);

        if (is_newest(job, run))
                lock_job_discard_undo(job);
        job->run_count--;
        (void)memmove(run, run + 1, (size_t)(job->run_count - position) * sizeof(*run));
}

static void undo_run(struct lock_table *table, struct period_record *period, struct lock_job *job, struct lock_run *run)
{
        switch (choose_undo(period, job, run)) {
        case UNDO_IMPOSSIBLE:
                return;
        case UNDO_RUN_ONLY:
                break;
        case UNDO_END_PERIOD:
                lock_period_end_early(period);
                break;
        case UNDO_RESTORE:
                lock_job_restore_undo(job, period);
                break;
        }
        delete_run(job, run);

        if (job->run_count > 0 || lock_job_get_status(job) != LOCK_JOB_UNSCHEDULED) {
                lock_job_write(table, period, job);
                return;
        }
        /* The job consisted only of this run. Without a job, the table need not keep the period beyond its end. */
        lock_job_drop(table, period);
        lock_table_move_period(table, period, /* forget_ms= */ period->end_ms);
        lock_table_mark_dirty(table, &period->record);
}

/* --- the end of a hold --- */

static struct lock_run *find_run(struct lock_job *job, const struct lock_record *hold)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (job->runs[i].token == hold->token)
                        return &job->runs[i];
        return NULL;
}

/* Called when a release reports a result, or when the hold is broken at once. The result is RUN_EXITED plus the exit
 * status, RUN_STOPPED for a stop or a break, or RUN_UNUSED if the command never started. */
void lock_job_end(struct lock_table *table, const struct lock_record *hold, const struct lock_name *name,
                  uint16_t result)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        (void)lock_job_read(period, &job);
        struct lock_run *run = find_run(&job, hold);

        if (!run) {
                /* A hold may have started a period without a recorded run. If it was unused, that period must end. */
                if (result == RUN_UNUSED)
                        lock_period_give_back(table, name, hold->token);
                return;
        }
        if (result == RUN_UNUSED)
                undo_run(table, period, &job, run);
        else
                end_run(table, period, &job, run, hold, result);
}

/* Called when any hold ends. If its run is lost and had a due time, the schedule learns of the failure. */
void lock_job_lose(struct lock_table *table, const struct lock_record *hold)
{
        struct lock_name name;
        struct lock_job job;

        /* This is only a shortcut. The function runs at the end of every hold, and many clusters have no jobs. */
        if (table->job_count == 0)
                return;
        (void)lock_name_set(&name, hold->name, hold->name_size);
        struct period_record *period = lock_table_get_period(table, &name);
        if (!period || period->token != hold->token || !lock_job_read(period, &job))
                return;

        const struct lock_run *run = &job.runs[0];
        const bool has_result = run->end != 0;
        if (run->token != hold->token || has_result || !has_due_time(run))
                return;
        count_failure(table, &job, run);
        lock_job_discard_undo(&job);
        lock_job_write(table, period, &job);
}

/* job_end.c - applies the end of a run, and the early end of a period (L3, L4, L8, L10).
 *
 * A run ends in one of three ways:
 * - Normally the release of the lock reports how the command has ended, and that is recorded.
 * - If the release says that the command never started, the run is "taken back". job->undo has the state from before
 *   the newest run, job->runs[0], as long as job->can_undo is set.
 * - If the hold ends without a report, as when its host dies, the run is "lost".
 *
 * A job must not run again during its "period", which lasts from period->age_ms to period->end_ms. Setting both to 0
 * ends it. period->token names the hold that used it last. A person can "reset" the period, which ends it and allows
 * one extra run, a "repeat".
 *
 * A job is stored as bytes in the record of its period. lock_job_read decodes a copy, which is all zero if there is no
 * job, and lock_job_write stores it. */
#include <string.h>

#include "lock/job_apply.h"

/* --- how runs end --- */

/* Updates the schedule and the alarm time after a run for a due time has ended. */
static void end_due(const struct lock_table *table, struct lock_job_state *state, bool has_succeeded)
{
        if (!lock_job_is_scheduled(state))
                return;
        if (has_succeeded)
                lock_schedule_succeed(&state->schedule, age_now_ms(table));
        else
                lock_schedule_fail(&state->schedule, state->kind & RUN_UNTIL_SUCCESS, age_now_ms(table));
}

/* Called when the hold ends. If a run for a due time began in that hold and has reported no end, the run is
 * "lost", and counts as a failure. */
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
        if (job.runs[0].token != hold->token || job.runs[0].due_wall_ms == 0 || job.runs[0].end != 0)
                return;
        end_due(table, &job.state, false);
        job.can_undo = false;
        lock_job_write(table, period, &job);
}

/* Takes back job->runs[number], because its release says that the command never started. Such a run must not keep the
 * job from running again in the same period (L3).
 *
 * If it is the last run and its earlier state was saved, that state is restored. Otherwise, if the period belongs to
 * this run, the period is just ended. */
static void undo_run(struct lock_table *table, struct period_record *period, struct lock_job *job, size_t number)
{
        if (number == 0 && period->token == job->runs[0].token && job->can_undo) {
                job->state = job->undo.state;
                period->client = job->undo.client;
                period->token = job->undo.token;
                period->age_ms = job->undo.age_ms;
                period->end_ms = job->undo.end_ms;
        } else if (period->token == job->runs[number].token) {
                period->age_ms = period->end_ms = 0;
        }
        /* job->undo belongs to runs[0]. So it stays usable only if an older run is deleted here. */
        job->can_undo = job->can_undo && number > 0;
        job->run_count--;
        (void)memmove(job->runs + number, job->runs + number + 1,
                      (size_t)(job->run_count - number) * sizeof(job->runs[0]));
        /* Keep the job's record unless this run was all that it held. */
        if (job->run_count > 0 || lock_job_is_scheduled(&job->state) || job->state.is_removed) {
                lock_job_write(table, period, job);
                return;
        }
        lock_job_drop(table, period);
        lock_table_move_period(table, period, period->end_ms);
        lock_table_mark_dirty(table, &period->record);
}

/* Records the end of job->runs[number]. The parameter "end" is RUN_STOPPED, or RUN_EXITED plus the exit status. */
static void end_run(struct lock_table *table, struct lock_job *job, size_t number, const struct lock_record *hold,
                    uint16_t end)
{
        const bool has_succeeded = end == RUN_EXITED; /* the exit status is 0 */

        job->runs[number].end = end;
        job->runs[number].took_ms = age_now_ms(table) - hold->age_ms;
        job->state.changed_ms = age_now_ms(table);
        /* job->undo belongs to runs[0], which can no longer be taken back once it has ended. */
        job->can_undo = job->can_undo && number > 0;
        if (job->runs[number].due_wall_ms != 0)
                end_due(table, &job->state, has_succeeded);
        if (!has_succeeded)
                return;
        if (!job->state.is_removed)
                job->state.unwatched_ms = 0;
        /* If a newer run has begun in the meantime, it still counts as a failure. So only the success of the newest run
         * clears the count. */
        job->state.failures = number == 0 ? 0 : job->state.failures;
        job->state.expected_since_ms = age_now_ms(table);
        job->succeeded_wall_ms = table->last_wall_ms;
}

/* A holder can attach a text about its progress to its hold, the "state". Copies the last such text into the record of
 * its run, if the text fits (L15). */
static void record_holder_state(const struct lock_table *table, struct lock_run *run, const struct lock_record *hold)
{
        struct holder holder;

        if (table->level >= LEVEL_RUN_STATE && holder_get(lock_record_holder(hold), &holder) &&
            strlen(holder.state) < sizeof(run->state))
                (void)strcpy(run->state, holder.state);
}

/* Called when the release of the hold says how the command has ended, or when the hold is broken at once. The
 * parameter "run" is that end: RUN_UNUSED if the command never started, and RUN_STOPPED for a break. */
void lock_job_end(struct lock_table *table, const struct lock_record *hold, const struct lock_name *name, uint16_t run)
{
        /* "run" may also have flags with details, such as RUN_SIGNALED. Older nodes take an end with such flags for a
         * lost run. Below LEVEL_RUN_DETAILS the flags therefore stay in "end", so that all nodes record the same. */
        uint16_t end = table->level >= LEVEL_RUN_DETAILS ? run_without_details(run) : run;
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;
        size_t number = 0;

        (void)lock_job_read(period, &job);
        while (number < job.run_count && job.runs[number].token != hold->token)
                number++;
        /* No run is recorded for this hold, but the hold may have begun a period. If the command never started, end
         * that period. */
        if (number == job.run_count) {
                if (end == RUN_UNUSED)
                        lock_period_reset(table, name, hold->token, NULL);
        } else if (end == RUN_UNUSED) {
                /* The command never started, so normally the run is taken back. But a run for a due time can be taken
                 * back only while its earlier state is saved. If that run were simply deleted, nothing would show that
                 * its due time went unused. So it stays in the record without an end, and counts as lost. */
                if (job.runs[number].due_wall_ms == 0 || job.can_undo)
                        undo_run(table, period, &job, number);
        } else if (run_is_end(end)) {
                end_run(table, &job, number, hold, end);
                job.runs[number].was_signaled = run & RUN_SIGNALED;
                job.runs[number].has_killed_processes = run & RUN_KILLED_PROCESSES;
                record_holder_state(table, &job.runs[number], hold);
                lock_job_write(table, period, &job);
        }
}

/* --- how periods end early --- */

/* Lets the job run once more after a reset. The old period is remembered, because that run continues it. */
static void allow_repeat(const struct period_record *period, struct lock_job_state *state)
{
        state->may_repeat = true;
        if (period->end_ms == 0)
                return;
        state->reset_age_ms = period->age_ms;
        state->reset_end_ms = period->end_ms;
}

/* Ends the period early, if it still belongs to the hold with this token. "by" is the user who asked for the reset, or
 * NULL if no user did. Only a reset by a user allows a repeat. */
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
                allow_repeat(period, &job.state);
        period->age_ms = period->end_ms = 0;
        job.state.failures = 0;
        /* A reset is also the way to tell the alarm that a job with --every is no longer expected to run. */
        if (!lock_job_is_scheduled(&job.state) && lock_job_may_end_watch(period, &job, by)) {
                lock_job_note_unwatched(table, &job.state);
                job.state.expect_ms = 0;
        }
        job.can_undo = false;
        lock_job_write(table, period, &job);
}

/* Called for each period of a user whom an operator evicts. Normally the period and its job are deleted. There are two
 * exceptions. If root of one host is evicted, a job that is paused or has several hosts stays unchanged. And a job that
 * matters to somebody else is only reset, and charged to root. */
void lock_period_evict(struct lock_table *table, struct period_record *period)
{
        static const struct principal root = { sizeof(PRINCIPAL_ROOT) - 1, PRINCIPAL_ROOT };
        const struct lock_name name = lock_period_name(period);

        if (lock_job_belongs_to_other_hosts(period))
                return;
        if (!lock_job_outlasts_eviction(period)) {
                lock_period_forget(table, period);
                return;
        }
        lock_period_charge(table, period, &root);
        lock_period_reset(table, &name, period->token, NULL);
}

/* job_end.c - applies the end of a run (SAFETY.md L3, L4, L8).
 *
 * A run counts as a failure from its start, until it has succeeded. It ends in one of three ways:
 * - Normally the release of the lock reports how the command has ended, and that is recorded.
 * - If the release says that the command never started, the run is "taken back", so that the job can run again.
 * - If the hold ends and its run still has no result, as when its host dies, the run is "lost".
 *
 * A job must not run again during its "period", which starts at period->age_ms and ends at period->end_ms. Setting both
 * to 0 ends it. period->token names the hold that used it last.
 *
 * A job is stored in the record of its period. lock_job_read decodes a copy, which is all zero if there is no job, and
 * lock_job_write stores it. job->runs[0] is the newest run. While job->can_undo is set, job->undo has the state from
 * before that run. An older run can still be in progress only if the lock is shared. */
#include <string.h>

#include "lock/job_apply.h"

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

/* A holder can attach a text about its progress to its hold, the "state". Copies the last such text into the record of
 * its run, if the text fits (SAFETY.md L15). */
static void record_holder_state(const struct lock_table *table, struct lock_run *run, const struct lock_record *hold)
{
        struct holder holder;

        if (table->level >= LEVEL_RUN_STATE && holder_get(lock_record_holder(hold), &holder) &&
            strlen(holder.state) < sizeof(run->state))
                (void)strcpy(run->state, holder.state);
}

/* Records the result of job->runs[number]. An unknown result is ignored, so the run is then lost. */
static void end_run(struct lock_table *table, struct period_record *period, struct lock_job *job, size_t number,
                    const struct lock_record *hold, uint16_t result)
{
        /* A result may have flags with details, such as RUN_SIGNALED. Older nodes do not know such a result. All nodes
         * must record the same, so below LEVEL_RUN_DETAILS it is unknown to this node too. */
        const uint16_t end = table->level >= LEVEL_RUN_DETAILS ? run_without_details(result) : result;
        const bool has_succeeded = end == RUN_EXITED; /* the exit status is 0 */
        struct lock_run *run = &job->runs[number];

        if (!run_is_end(end))
                return;
        run->end = end;
        run->took_ms = age_now_ms(table) - hold->age_ms;
        run->was_signaled = result & RUN_SIGNALED;
        run->has_killed_processes = result & RUN_KILLED_PROCESSES;
        record_holder_state(table, run, hold);

        job->state.changed_ms = age_now_ms(table);
        if (number == 0)
                lock_job_discard_undo(job);
        if (run->due_wall_ms != 0)
                end_due(table, &job->state, has_succeeded);
        if (has_succeeded) {
                /* If a newer run has begun in the meantime, that one has yet to succeed. */
                if (number == 0)
                        job->state.failures = 0;
                lock_job_confirm_recovery(job);
                job->state.expected_since_ms = age_now_ms(table);
                job->succeeded_wall_ms = table->last_wall_ms;
        }
        lock_job_write(table, period, job);
}

/* Takes back job->runs[number] (SAFETY.md L3). That restores the state from before the run if it was saved, and
 * otherwise just ends the period. If another hold has used the period since, the run is only deleted. */
static void undo_run(struct lock_table *table, struct period_record *period, struct lock_job *job, size_t number)
{
        const bool has_used_period_last = period->token == job->runs[number].token;

        /* A run for a due time has advanced the schedule, and only the saved state can set that back. Without it, the
         * run stays and is lost. Such a run is always the newest, because its hold is exclusive. */
        if (job->runs[number].due_wall_ms != 0 && !job->can_undo)
                return;

        if (has_used_period_last && number == 0 && job->can_undo) {
                lock_job_restore_undo(job, period);
        } else if (has_used_period_last) {
                period->age_ms = period->end_ms = 0;
        }
        if (number == 0)
                lock_job_discard_undo(job);
        job->run_count--;
        (void)memmove(job->runs + number, job->runs + number + 1,
                      (size_t)(job->run_count - number) * sizeof(job->runs[0]));

        if (job->run_count > 0 || lock_job_is_scheduled(&job->state) || job->state.is_removed) {
                lock_job_write(table, period, job);
                return;
        }
        /* The job consisted only of this run. Without a job, the table need not keep the period beyond its end. */
        lock_job_drop(table, period);
        lock_table_move_period(table, period, /* forget_ms= */ period->end_ms);
        lock_table_mark_dirty(table, &period->record);
}

/* Called when a release reports a result, or when the hold is broken at once. The result is RUN_EXITED plus the exit
 * status, RUN_STOPPED for a stop or a break, or RUN_UNUSED if the command never started. */
void lock_job_end(struct lock_table *table, const struct lock_record *hold, const struct lock_name *name,
                  uint16_t result)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        (void)lock_job_read(period, &job);
        for (size_t number = 0; number < job.run_count; number++) {
                if (job.runs[number].token != hold->token)
                        continue;
                if (result == RUN_UNUSED)
                        undo_run(table, period, &job, number);
                else
                        end_run(table, period, &job, number, hold, result);
                return;
        }
        /* No run is recorded for this hold. But it may have started a period, and an unused one must end. */
        if (result == RUN_UNUSED)
                lock_period_reset(table, name, hold->token, NULL);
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
        if (job.runs[0].token != hold->token || job.runs[0].due_wall_ms == 0 || job.runs[0].end != 0)
                return;
        end_due(table, &job.state, false);
        lock_job_discard_undo(&job);
        lock_job_write(table, period, &job);
}

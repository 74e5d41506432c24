/* job_lifecycle.c - the transitions of a job's status, its repeat, its undo and its mark. */
#include "lock/job_lifecycle.h"

#include "lock/record.h"

/* The value of unwatched_ms in a job without the mark. Any other value is the age at which the mark was set. */
#define NO_MARK 0

/* --- the status --- */

enum lock_job_status lock_job_get_status(const struct lock_job *job)
{
        if (job->state.is_removed)
                return job->hosts.count > 0 ? LOCK_JOB_REMOVED : LOCK_JOB_GONE;
        if (!lock_job_is_scheduled(&job->state))
                return LOCK_JOB_UNSCHEDULED;
        return lock_job_has_pause(job) ? LOCK_JOB_PAUSED : LOCK_JOB_ACTIVE;
}

void lock_job_pause(struct lock_job *job, uint64_t pause_id, uint64_t wall_ms, uint64_t now_ms)
{
        lock_job_prevent_false_recovery(job, now_ms);
        lock_job_discard_undo(job); /* an undo would restore the state from before the pause */
        job->pause_id = pause_id;
        job->paused_wall_ms = wall_ms;
}

void lock_job_clear_pause(struct lock_job *job)
{
        job->pause_id = 0;
        job->paused_wall_ms = 0;
        job->pauser = (struct lock_job_pauser){};
}

void lock_job_resume(struct lock_job *job, const struct due_start *start, uint64_t now_ms)
{
        lock_job_clear_pause(job);
        job->state.may_repeat = false; /* the end of a pause reopens no due time (ADD-ONS.md L13) */
        job->state.changed_ms = now_ms;
        lock_schedule_resume(&job->state.schedule, start, now_ms);
}

void lock_job_drop_hosts_and_pause(struct lock_job *job)
{
        job->hosts.count = 0;
        lock_job_clear_pause(job);
}

void lock_job_leave_old_schedule(struct lock_job *job)
{
        job->state.may_repeat = false; /* the extra run was allowed under the old schedule */
        lock_job_discard_undo(job);    /* an undo would bring that schedule back */
}

static enum lock_job_remains choose_remains(const struct lock_job *job)
{
        if (lock_job_is_scheduled(&job->state))
                return LOCK_JOB_KEEP_RECORD;
        /* Without the mark, the alarm would take the removal of a late job for its recovery. */
        if (job->state.unwatched_ms != NO_MARK)
                return LOCK_JOB_KEEP_MARK;
        return LOCK_JOB_KEEP_NOTHING;
}

enum lock_job_remains lock_job_mark_removed(struct lock_job *job, uint64_t now_ms)
{
        lock_job_prevent_false_recovery(job, now_ms);
        lock_job_discard_undo(job); /* an undo would end the removal */

        const enum lock_job_remains remains = choose_remains(job);
        if (remains == LOCK_JOB_KEEP_MARK)
                *job = (struct lock_job){ .state.unwatched_ms = job->state.unwatched_ms };

        job->state.is_removed = true;
        job->state.changed_ms = now_ms;
        return remains;
}

void lock_job_forget_old_trouble(struct lock_job *job)
{
        if (job->state.is_removed)
                lock_schedule_clear_alarm(&job->state.schedule);
}

void lock_job_revive(struct lock_job *job)
{
        job->state.is_removed = false;
}

void lock_job_start_over(struct lock_job *job)
{
        struct lock_job fresh = {
                .hosts = job->hosts,                           /* it may have been removed on one host only */
                .state.unwatched_ms = job->state.unwatched_ms, /* only a success clears the mark */
        };

        /* A new start ends a pause only after all hosts have removed the job (ADD-ONS.md L55). */
        if (lock_job_get_status(job) != LOCK_JOB_GONE) {
                fresh.pause_id = job->pause_id;
                fresh.paused_wall_ms = job->paused_wall_ms;
                fresh.pauser = job->pauser;
        }
        *job = fresh;
}

/* --- the repeat --- */

void lock_job_allow_repeat(struct lock_job *job, const struct period_record *period)
{
        const bool has_period = period->end_ms != 0; /* there is none after an earlier reset, or before the first run */

        job->state.may_repeat = true;
        if (has_period) {
                job->state.reset_start_ms = period->age_ms;
                job->state.reset_end_ms = period->end_ms;
        }
}

void lock_job_use_up_repeat(struct lock_job *job)
{
        job->state.may_repeat = false;
        job->state.reset_start_ms = 0;
        job->state.reset_end_ms = 0;
}

/* --- the undo --- */

void lock_job_save_undo(struct lock_job *job, const struct period_record *period)
{
        job->can_undo = true;
        job->undo.state = job->state;
        job->undo.client = period->client;
        job->undo.token = period->token;
        job->undo.age_ms = period->age_ms;
        job->undo.end_ms = period->end_ms;
}

void lock_job_restore_undo(struct lock_job *job, struct period_record *period)
{
        job->state = job->undo.state;
        period->client = job->undo.client;
        period->token = job->undo.token;
        period->age_ms = job->undo.age_ms;
        period->end_ms = job->undo.end_ms;
}

void lock_job_discard_undo(struct lock_job *job)
{
        job->can_undo = false;
}

/* --- the mark --- */

/* Returns the age from which the job is late, or 0 if no success is expected. expect_ms is its option --every. */
uint64_t lock_job_late_age_ms(const struct lock_job_state *state)
{
        if (state->is_removed)
                return 0;
        if (lock_job_is_scheduled(state))
                return state->schedule.alarm_age_ms;
        return state->expect_ms == 0 ? 0 : state->expected_since_ms + run_late_ms(state->expect_ms);
}

bool lock_job_is_late(const struct lock_job_state *state, uint64_t now_ms)
{
        const uint64_t late_age_ms = lock_job_late_age_ms(state);

        return late_age_ms != 0 && now_ms >= late_age_ms;
}

void lock_job_prevent_false_recovery(struct lock_job *job, uint64_t now_ms)
{
        if (lock_job_is_late(&job->state, now_ms))
                job->state.unwatched_ms = now_ms;
}

void lock_job_confirm_recovery(struct lock_job *job)
{
        if (!job->state.is_removed)
                job->state.unwatched_ms = NO_MARK;
}

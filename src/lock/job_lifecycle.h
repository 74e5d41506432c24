/* job_lifecycle.h - pauses, removes and revives a job, and keeps what it must remember across such changes.
 *
 * A job is a command that one of several hosts runs, such as a nightly backup. Its record, a struct lock_job, has four
 * small states beside its runs and its schedule. In the table, only these functions change them:
 *
 *   state        answers the question                                    stored in
 *   the status   Is the job in use, paused or removed?                   is_removed, pause_id, paused_wall_ms
 *   the repeat   Has a person allowed one extra run?                     may_repeat, reset_start_ms, reset_end_ms
 *   the undo     What must be restored if the newest run never starts?   can_undo, undo
 *   the mark     Has the job stopped being late without a success?       unwatched_ms
 *
 * All functions work on a decoded copy of the record, which the caller stores afterwards. None can fail. now_ms is the
 * age of the cluster, a clock that is the same on each node that applies an entry. */
#pragma once

#include "lock/job.h"

struct period_record;

/* --- the status --- */

enum lock_job_status {
        LOCK_JOB_UNSCHEDULED, /* it has no schedule, or does not exist yet */
        LOCK_JOB_ACTIVE,      /* it runs by its schedule */
        LOCK_JOB_PAUSED,      /* it has a schedule, but no run may begin */
        LOCK_JOB_REMOVED,     /* one host has removed it, but other hosts still have it, and will revive it */
        LOCK_JOB_GONE,        /* it was removed, and no host has it any more */
};

enum lock_job_status lock_job_get_status(const struct lock_job *job);

/* A removal keeps the schedule and the pause, so these two can also be true of a removed job. */
static inline bool lock_job_is_scheduled(const struct lock_job_state *state)
{
        return state->schedule.text[0] != '\0';
}

static inline bool lock_job_has_pause(const struct lock_job *job)
{
        return job->pause_id != 0;
}

/* pause_id is the index of the entry that pauses the job, and wall_ms is its time. */
void lock_job_pause(struct lock_job *job, uint64_t pause_id, uint64_t wall_ms, uint64_t now_ms);
/* "start" has the due times from which the schedule continues. */
void lock_job_resume(struct lock_job *job, const struct due_start *start, uint64_t now_ms);
/* Ends the pause of a removed job, which has no due times to continue from. */
void lock_job_clear_pause(struct lock_job *job);
/* Call this before a job without a schedule is stored. Such a job can have neither. */
void lock_job_drop_hosts_and_pause(struct lock_job *job);
/* Call this before a job gets another schedule without a run. */
void lock_job_leave_old_schedule(struct lock_job *job);

enum lock_job_remains {
        LOCK_JOB_KEEP_RECORD,  /* it has a schedule, so another host may revive it */
        LOCK_JOB_KEEP_MARK,    /* the record was emptied, but the alarm still needs its mark */
        LOCK_JOB_KEEP_NOTHING, /* the caller deletes the record */
};

/* Marks the job as removed, and returns what must be kept of it. */
enum lock_job_remains lock_job_mark_removed(struct lock_job *job, uint64_t now_ms);
/* If the job is removed, this forgets that it was late or failing. That must not be reported after its revival. */
void lock_job_forget_old_trouble(struct lock_job *job);
/* Ends a removal, if there is one. The job goes on with its runs, its schedule and its pause. */
void lock_job_revive(struct lock_job *job);
/* Ends a removal, and forgets the job's runs and its schedule. */
void lock_job_start_over(struct lock_job *job);

/* --- the repeat ---
 *
 * After a run, a job must not run again during its "period". A person can reset the period, which allows one extra run,
 * the "repeat". That run continues the old period, so its start and its end are remembered. */

/* Call this before the reset ends the period. */
void lock_job_allow_repeat(struct lock_job *job, const struct period_record *period);
void lock_job_use_up_repeat(struct lock_job *job);

/* --- the undo ---
 *
 * A run is recorded before its command starts. If the command never starts, the run is taken back. */

/* Call this before a run begins. It saves job->state and the period. */
void lock_job_save_undo(struct lock_job *job, const struct period_record *period);
/* Restores both. job->can_undo must be true. */
void lock_job_restore_undo(struct lock_job *job, struct period_record *period);
/* Call this when the newest run ends, or after a change that an undo must not revert. */
void lock_job_discard_undo(struct lock_job *job);

/* --- the mark ---
 *
 * A job is "late" if an expected success has not come. The alarm tells people so, and tells them again when the job has
 * recovered. But a pause, for example, also ends the lateness. The job then gets a mark, which keeps the alarm from
 * reporting a recovery (ADD-ONS.md L8). */

bool lock_job_is_late(const struct lock_job_state *state, uint64_t now_ms);
/* Call this before a change that may end the lateness without a success. It sets the mark if the job is late. */
void lock_job_prevent_false_recovery(struct lock_job *job, uint64_t now_ms);
/* Call this when a run has succeeded. It clears the mark, unless the job is removed. */
void lock_job_confirm_recovery(struct lock_job *job);

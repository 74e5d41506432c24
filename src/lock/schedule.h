/* schedule.h - the due times of a job with a schedule, and the time at which its alarm goes off (ADD-ONS.md L7, L8).
 *
 * Clients compute the due times, so the cluster stores only two of them: the last one that is done, and the next one.
 * It also stores alarm_age_ms, the alarm time. Normally the alarm time is the next due time plus the grace. From that
 * moment on the job is "in trouble", which means that it is reported as a problem. Each run that begins or succeeds can
 * postpone the alarm time, and a failure can only make it earlier. If no host runs the job at all, the job gets into
 * trouble without any further entry.
 *
 * These functions change only the struct. job.c stores the struct in the record of the job. now_ms is the age of the
 * cluster. */
#pragma once

#include "base/fields.h"

struct lock_schedule {
        char text[LIMIT_NOTE_BYTES + 1];      /* the schedule; "": the job has none, and all other fields are zero */
        char user[LIMIT_PRINCIPAL_BYTES + 1]; /* the job's owner, such as "uid:1000" */
        /* done_wall_ms is the last due time that is done, and next_wall_ms is the next one. A due time counts as done
         * as soon as its first run begins. Both fields are wall-clock times. next_age_ms is the next due time as an
         * age. "tries" counts the runs for done_wall_ms that have not succeeded, including a run in progress. */
        uint64_t done_wall_ms, next_wall_ms, next_age_ms, tries;
        uint64_t grace_ms;
        uint64_t alarm_age_ms; /* the job is in trouble from this age on; 0: not set yet */
        bool has_failed;       /* the last run that has ended did not succeed */
};

/* Advances the schedule: start->due_wall_ms counts as done, and start->next_wall_ms becomes the next due time. */
void lock_schedule_move(struct lock_schedule *schedule, const struct due_start *start, uint64_t now_ms);
void lock_schedule_set_grace(struct lock_schedule *schedule, uint64_t grace_ms, uint64_t now_ms);
/* Call this when a job gets a new schedule without a run, or comes back after its removal. It sets the alarm time to
 * the next due time plus the grace. If the job is in trouble or its last run has failed, the alarm time stays, because
 * neither event shows that the job works again. */
void lock_schedule_set_alarm(struct lock_schedule *schedule, uint64_t now_ms);
/* Forgets the alarm time and any failure, so that the next event sets the alarm time anew. */
void lock_schedule_clear_alarm(struct lock_schedule *schedule);
/* Call this when a pause ends. The due times that passed during the pause count as done, and any trouble is over. */
void lock_schedule_resume(struct lock_schedule *schedule, const struct due_start *start, uint64_t now_ms);
void lock_schedule_begin_run(struct lock_schedule *schedule, uint64_t now_ms);
void lock_schedule_succeed(struct lock_schedule *schedule, uint64_t now_ms);
/* Call this when a run has failed, was stopped, or is lost. The parameter until_success says that the job has the
 * option --until-success, so another run follows soon. */
void lock_schedule_fail(struct lock_schedule *schedule, bool until_success, uint64_t now_ms);

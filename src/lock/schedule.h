/* schedule.h - what a job with a schedule remembers, and when it is in trouble (L7, L8).
 *
 * These functions change only the struct. job.c keeps it in the record of the job. now_ms is the age of the cluster. */
#pragma once

#include "base/fields.h"

struct lock_schedule {
        char text[LIMIT_NOTE_BYTES + 1];      /* "": the job has no schedule, and all other fields are zero */
        char user[LIMIT_PRINCIPAL_BYTES + 1]; /* the job's user, as a run names it */
        uint64_t done_wall_ms, next_wall_ms, next_age_ms, tries; /* as in struct due_record */
        uint64_t grace_ms;
        uint64_t alarm_age_ms; /* the job is in trouble from this age on; 0: not set yet */
        bool has_failed;       /* the last run that has ended was no success */
};

/* The due time of this request is done, and its next one is expected. */
void lock_schedule_move(struct lock_schedule *schedule, const struct due_start *start, uint64_t now_ms);
void lock_schedule_set_grace(struct lock_schedule *schedule, uint64_t grace_ms, uint64_t now_ms);
/* After a declaration. A job in trouble stays in trouble. */
void lock_schedule_watch(struct lock_schedule *schedule, uint64_t now_ms);
/* After a pause. The due times that have passed count as done, and the job is not in trouble. */
void lock_schedule_resume(struct lock_schedule *schedule, const struct due_start *start, uint64_t now_ms);
void lock_schedule_begin_run(struct lock_schedule *schedule, uint64_t now_ms);
void lock_schedule_succeed(struct lock_schedule *schedule, uint64_t now_ms);
/* The run failed, was stopped, or is lost. */
void lock_schedule_fail(struct lock_schedule *schedule, bool until_success, uint64_t now_ms);

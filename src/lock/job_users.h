/* job_users.h - whose job it is, and what other users may do to it (L9, L14). These functions change nothing. */
#pragma once

#include "lock/job.h"
#include "lock/record.h"

/* Writes the user in the form that a run records. Returns user. */
const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1]);
/* A job that only some of its hosts have removed will come back. */
bool lock_job_is_gone(const struct lock_job *job);
/* L9: true for root and the job's user. A job that is gone has no user. Anybody can add a run, so root's runs count
 * first. */
bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const char *user);
bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked);
/* L14: root's next run would repeat a job of another user. */
bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job, const char *user);
/* Every user can get a grant and reset it. That leaves no run, so it must not end the alarm of another user's job. */
bool lock_job_may_end_watch(const struct period_record *period, const struct lock_job *job, const struct principal *by);
/* True if another user owns the schedule, or root has run the job. An evicted root counts only on other hosts. */
bool lock_job_outlasts_eviction(const struct period_record *period);
/* L13: people evict root of a dead host. That must neither end a pause nor repeat a due time on the other hosts. */
bool lock_job_belongs_to_other_hosts(const struct period_record *period);

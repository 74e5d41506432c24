/* job_users.h - says which user owns a job, and what other users may do to it (SAFETY.md L9, L14).
 *
 * Any user who may take the lock can ask to run the job. But a user must not be able to silence the alarm of somebody
 * else's job. So only root and the job's owner may change its schedule, pause it or remove it.
 *
 * A "user" is a principal without its host, such as "uid:1000", because a job runs on many hosts. A guest is not
 * trusted, so its root is the ordinary user "guest uid:0".
 *
 * After a run, a job must not run again for some time, called its period. A "reset" ends the period early. It allows
 * one extra run, which is called a "repeat".
 *
 * A job is stored in the record of its period, as the bytes period->job. A parameter "job" is the decoded copy, which
 * is all zero if the lock is not a job. "period" is NULL if the lock has no period either. period->account belongs to
 * the user who used the period last, and job->runs[0] is the last run.
 *
 * These functions change nothing. lock_job_permits, which record.h declares, combines them for the leader. */
#pragma once

#include "lock/job_lifecycle.h"
#include "lock/record.h"

/* Writes the principal's user into the buffer "user", and returns that buffer. */
const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1]);
/* Does the same with a buffer that is valid until the end of the enclosing block. */
#define USER_OF(principal) lock_job_user_of(principal, (char[LIMIT_PRINCIPAL_BYTES + 1]){ 0 })
bool lock_job_is_user(const struct principal *principal, const char *user);
/* True if "by" may give the job any schedule, or remove it (SAFETY.md L9). */
bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *by);
/* True if the request has the same schedule as the job. A request carries its schedule in the note of its holder. */
bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked);
/* True if "by" is root, and is about to repeat another user's job after a reset. Such a run does not make root the
 * owner (SAFETY.md L14). */
bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job,
                                     const struct principal *by);

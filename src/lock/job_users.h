/* job_users.h - says which user owns a job, and what other users may do to it (L9, L14).
 *
 * Any user who may take the lock can ask to run the job. But a user must not be able to silence the alarm of somebody
 * else's job. So only root and the job's owner may change its schedule, pause it or remove it.
 *
 * A job with a schedule stores its owner. A job without one belongs to the user of its last run, or to root if root has
 * made any of its recorded runs. Users are compared by their uid, without the host, because a job runs on many hosts.
 *
 * These functions change nothing. lock_job_permits, which record.h declares, combines them for the leader. */
#pragma once

#include "lock/job.h"
#include "lock/record.h"

/* Writes the principal's user as a run records it, such as "uid:1000" or "guest uid:0". Returns user. */
const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1]);
/* True if the job was removed and has no hosts left. If some host still has the job, that host will bring it back. */
bool lock_job_is_gone(const struct lock_job *job);
/* True if this user may change or remove the job: root and the owner may (L9). A job that is gone has no owner, so
 * anybody may. Another user cannot take over a job of root just by running it. */
bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const char *user);
/* True if the request has the same schedule as the job. A request carries its schedule in the note of its holder. */
bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked);
/* True if user is root, and is about to repeat another user's job after a reset. Such a run does not make root the
 * owner (L14). */
bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job, const char *user);
/* True if a reset by the user "by" may also stop the job from being expected regularly. Any user can get the lock and
 * then reset its period, without making a run. That must not silence the alarm of another user's job. So "by" must be
 * root, or the period must belong to the user of the last run. by is NULL if no user asked for the reset. */
bool lock_job_may_end_watch(const struct period_record *period, const struct lock_job *job, const struct principal *by);
/* An operator evicts the user who last used this period. True if the job must stay all the same, because another user
 * owns its schedule, or because root has run it. If the evicted user is root of one host, only root's runs on other
 * hosts count. */
bool lock_job_outlasts_eviction(const struct period_record *period);
/* True if the evicted user is root, and the job is paused or has several hosts. Operators evict root of a dead host to
 * free its locks. The job must then stay as it is: otherwise its pause would end, or the other hosts would run the last
 * due time again (L13). */
bool lock_job_belongs_to_other_hosts(const struct period_record *period);

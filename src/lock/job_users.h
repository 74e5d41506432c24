/* job_users.h - says which user owns a job, and what other users may do to it (L9, L14).
 *
 * Any user who may take the lock can ask to run the job. But a user must not be able to silence the alarm of somebody
 * else's job. So only root and the job's owner may change its schedule, pause it or remove it.
 *
 * After a run, a job must not run again for some time, called its period. A "reset" ends the period early. It allows
 * one extra run, which is called a "repeat".
 *
 * A job with a schedule stores its owner. A job without a schedule belongs to root if root has made any of its recorded
 * runs, and otherwise to the user of its last run. But root may repeat another user's job without becoming its owner,
 * so such a run is ignored here. Users are compared by their uid, without the host, because a job runs on many hosts.
 *
 * A job is stored in the record of its period, as the bytes period->job. A parameter "job" is the decoded copy, which
 * is all zero if the lock is not a job. "period" is NULL if the lock has no period either. period->account belongs to
 * the user who used the period last, and job->runs[0] is the last run.
 *
 * These functions change nothing. lock_job_permits, which record.h declares, combines them for the leader. */
#pragma once

#include "lock/job.h"
#include "lock/record.h"

/* Writes the principal's user into the buffer "user", and returns that buffer. The form is that of lock_run.user, such
 * as "uid:1000" or "guest uid:0". */
const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1]);
/* True if the job is "gone": it was removed, and its list of hosts is empty. A removed job that still has a host in its
 * list is not gone, because that host will declare the job again. */
bool lock_job_is_gone(const struct lock_job *job);
/* True if "by" may change or remove the job: root and the owner may (L9). A job that is gone has no owner, so
 * anybody may. Another user cannot take over a job of root just by running it. */
bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *by);
/* True if the request has the same schedule as the job. A request carries its schedule in the note of its holder. */
bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked);
/* True if "by" is root, and is about to repeat another user's job after a reset. Such a run does not make root the
 * owner (L14). */
bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job,
                                     const struct principal *by);
/* A job with --every is expected to succeed regularly, and the alarm reports it if it does not. A reset of the job's
 * period can also end that expectation. Returns true if this reset may do so. The parameter "by" is the user who asked
 * for the reset. If it is NULL, no user did, and the result is false.
 *
 * Suppose that Bob takes the lock of Alice's job without making a run, and then resets the period that he has begun.
 * That must not silence the alarm for her job. So the user who began the period must also be the user of the last run,
 * unless root asks for the reset. The leader has already checked that "by" may reset this period (replica/admin.c). */
bool lock_job_may_end_watch(const struct period_record *period, const struct lock_job *job, const struct principal *by);
/* An operator can evict a principal, which deletes its locks and periods, and normally the jobs of these periods. The
 * next two functions find the exceptions. Both get a period that the evicted principal used last.
 *
 * This function returns true if the job must not be deleted, because it matters to somebody else. That is so if another
 * user owns the job's schedule, or if root has run the job.
 *
 * The evicted principal may be root of one host. Then the job is kept only if root has also run it on another host than
 * that of the last run. */
bool lock_job_outlasts_eviction(const struct period_record *period);
/* True if the evicted principal is root of some host, and the job is paused or has several hosts. Operators evict root
 * of a dead host to free its locks. The job must then stay unchanged, without even a reset of its period. Otherwise its
 * pause would end, or the other hosts would run the last due time again (L13). */
bool lock_job_belongs_to_other_hosts(const struct period_record *period);

static inline bool lock_job_is_scheduled(const struct lock_job_state *state)
{
        return state->schedule.text[0] != 0;
}

/* job_users.h - says which user owns a job (ADD-ONS.md L9, L14).
 *
 * A job is a lock that guards a recurring command. Any user who may take the lock can ask to run it, unless the job is
 * root's. But Bob must not be able to silence the alarm of Alice's job. So only root and the job's owner may change or
 * remove it.
 *
 * A "principal" is a user on one host. A job runs on many hosts, so its owner is a user without a host.
 *
 * These functions change nothing. "job" is all zero if the lock is not a job. job->runs[0] is the newest run. */
#pragma once

#include "lock/job_lifecycle.h"
#include "lock/record.h"

/* A text such as "uid:1000". A guest is a host that is not trusted, so its root is the ordinary user "guest uid:0". */
struct lock_job_user {
        char text[LIMIT_PRINCIPAL_BYTES + 1];
};

struct lock_job_user lock_job_user_of(const struct principal *principal);
bool lock_job_is_user(const struct principal *principal, const char *user);

/* Returns the text of the owner, or "" if there is none. It is valid as long as *job. */
const char *lock_job_find_owner(const struct lock_job *job);

/* Suppose that Alice's backup has failed, and root allows an extra run and makes it by hand. That is a run "for another
 * user", and does not make root the owner. True if a run that "by" begins now is of this kind. */
bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job,
                                     const struct principal *by);
/* True if this user has made a recorded run that was not for another user. */
bool lock_job_has_own_run(const struct lock_job *job, const char *user);

/* True if the lock is a job of root, and "by" is another user. It must neither begin a run, nor use up the period. */
bool lock_job_is_reserved_for_root(const struct lock_table *table, const struct lock_name *name,
                                   const struct principal *by);

/* True if "by" may give the job any schedule, or remove it.
 *
 * "period" is the table's record of the last use of the lock, or NULL. The stored job hangs on it, as period->job. A
 * lock that may be used only once in some time can have this record without being a job. */
bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *by);

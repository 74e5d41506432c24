/* job_permit.c - decides on the leader whether a user may run, declare, amend or remove a job (ADD-ONS.md L9).
 *
 * Root and the job's owner may do all of that. Any other user is a "stranger". A stranger may really be the owner,
 * under the uid that it has on another host. So it may send requests that leave the job as it is:
 *
 *   the lock has                       a stranger may
 *   no owner                           do anything
 *   a last user, but no job            begin a run
 *   a job without a schedule           begin a run, if it has run the job before
 *   a job with a schedule              run or declare the job with that same schedule, and add its own host
 *   a job that all hosts have removed  also give it any other schedule
 *
 * Root has the same uid everywhere, so no stranger may run a job of root (ADD-ONS.md L33). */
#include <string.h>

#include "lock/job_table.h"
#include "lock/job_users.h"

static bool may_stranger_add_host(const struct lock_job *job, const struct lock_fields *asked,
                                  const struct principal *stranger)
{
        const bool is_job_of_root = strcmp(lock_job_find_owner(job), PRINCIPAL_ROOT) == 0;
        const bool is_root_of_guest = principal_is_root(stranger->text); /* any other root is no stranger */

        if (!lock_job_has_schedule_of(job, asked))
                return false;
        /* Root has the same uid everywhere, so no other uid can be the owner of root's job. */
        if (is_job_of_root && !is_root_of_guest)
                return false;
        /* The host must not push another one out of a full list. */
        return job->hosts.count < LIMIT_JOB_HOSTS || lock_job_hosts_find(&job->hosts, asked->holder) != 0;
}

/* To "amend" a job with a schedule is to pause it, resume it, or change its list of hosts. */
static bool may_amend(const struct lock_job *job, const struct lock_fields *asked, const struct principal *by)
{
        if (lock_job_is_user(by, PRINCIPAL_ROOT) || lock_job_is_user(by, lock_job_find_owner(job)))
                return true;
        return lock_due_sets_host(asked->due.kind) && may_stranger_add_host(job, asked, by);
}

/* True if the request runs or declares the job with the schedule that it already has. A host declares a job with
 * REVIVE, and "dlockctl job add" with ADD, which also sets the grace. Any other request gives false. */
static bool keeps_schedule(const struct lock_job *job, const struct lock_fields *asked)
{
        const bool runs_or_revives = asked->due.kind == LOCK_DUE_RUN || asked->due.kind == LOCK_DUE_REVIVE;
        const bool adds_again = asked->due.kind == LOCK_DUE_ADD && asked->due.grace_ms == job->state.schedule.grace_ms;

        return (runs_or_revives || adds_again) && lock_job_has_schedule_of(job, asked);
}

/* The root of a guest counts as root here, because a guest may be one of the hosts of root's job. */
bool lock_job_is_reserved_for_root(const struct lock_table *table, const struct lock_name *name,
                                   const struct principal *by)
{
        struct lock_job job;

        if (principal_is_root(by->text) || !lock_job_read(lock_table_get_period(table, name), &job))
                return false;
        return lock_job_get_status(&job) != LOCK_JOB_GONE && strcmp(lock_job_find_owner(&job), PRINCIPAL_ROOT) == 0;
}

/* Decides whether "by" may run a job for a due time, or declare, amend or remove it. See the table above. */
bool lock_job_permits(const struct lock_table *table, const struct lock_fields *asked, const struct principal *by)
{
        const struct period_record *period = lock_table_get_period(table, &asked->name);
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);

        if (!lock_job_table_permits(table, &job, asked, by))
                return false;
        if (lock_job_is_scheduled(&job.state) && lock_due_amends(asked->due.kind))
                return may_amend(&job, asked, by);
        if (lock_job_may_change(table, period, &job, by))
                return true;
        if (lock_job_is_scheduled(&job.state))
                return keeps_schedule(&job, asked);

        /* There is no schedule yet. A stranger may then only run a new job, or one that it has run before. */
        const bool begins_run = asked->token != 0; /* only a run needs a hold */
        return begins_run && (!is_job || lock_job_has_own_run(&job, lock_job_user_of(by).text));
}

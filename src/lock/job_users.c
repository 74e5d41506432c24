/* job_users.c - finds the owner of a job, and checks what other users may do.
 *
 * Root and the owner may send any request about a job. Any other user is a "stranger". A stranger may really be the
 * owner, under the uid that it has on another host. So it may send requests that leave the job as it is:
 *
 *   the lock has                a stranger may                                         see
 *   no period                   do anything                                            lock_job_may_change()
 *   a period, but no job        begin a run                                            lock_job_permits()
 *   a job without a schedule    begin a run, if it has run the job before              lock_job_permits()
 *   a job with a schedule       run or declare the job with that same schedule         keeps_schedule()
 *                               add its host to the job's list of hosts                may_amend()
 *   a job that is gone          also give it any other schedule                        lock_job_may_change() */
#include "lock/job_users.h"

#include <stdio.h>
#include <string.h>

const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1])
{
        (void)snprintf(user, LIMIT_PRINCIPAL_BYTES + 1, "%s%.*s", principal_is_guest(principal->text) ? "guest " : "",
                       (int)principal_user_size(principal->text), principal->text);
        return user;
}

bool lock_job_is_user(const struct principal *principal, const char *user)
{
        return strcmp(USER_OF(principal), user) == 0;
}

/* --- who owns a job --- */

/* A run is a user's "own" unless root made it to repeat the job of another user (SAFETY.md L14). */
static bool has_own_run(const struct lock_job *job, const char *user)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (strcmp(job->runs[i].user, user) == 0 && !job->runs[i].is_for_other_user)
                        return true;
        return false;
}

/* A schedule stores its owner. Without one, the recorded runs decide. Root comes first, so that nobody can take over a
 * job of root just by running it. */
static const char *find_owner(const struct lock_job *job)
{
        if (lock_job_is_scheduled(&job->state))
                return job->state.schedule.user;
        if (has_own_run(job, PRINCIPAL_ROOT))
                return PRINCIPAL_ROOT;

        /* The newest own run decides. If there is none, the oldest run does. */
        size_t number = 0;
        while (number + 1 < job->run_count && job->runs[number].is_for_other_user)
                number++;
        return job->runs[number].user;
}

bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job,
                                     const struct principal *by)
{
        if (table->level < LEVEL_JOB_HOSTS || !job->state.may_repeat || !lock_job_is_user(by, PRINCIPAL_ROOT))
                return false;
        if (lock_job_is_scheduled(&job->state))
                return strcmp(find_owner(job), PRINCIPAL_ROOT) != 0;
        return job->run_count > 0 && !has_own_run(job, PRINCIPAL_ROOT);
}

bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *by)
{
        if (!period || lock_job_get_status(job) == LOCK_JOB_GONE || lock_job_is_user(by, PRINCIPAL_ROOT))
                return true;
        if (period->job)
                return lock_job_is_user(by, find_owner(job));

        /* The lock has a period, but no job. The period's last user counts as the owner, if that user is known.
         *
         * Old periods were stored without their user (names_user is false), so a node forgets that user at a restart.
         * From LEVEL_SUM on, the tables of all nodes must be equal (SAFETY.md S1), so the other nodes ignore that user
         * too. */
        const bool has_known_user = period->account && (period->names_user || table->level < LEVEL_SUM);
        return !has_known_user || lock_job_is_user(by, USER_OF(&period->account->principal));
}

/* --- who may send a request --- */

bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked)
{
        struct holder holder;

        return holder_get(asked->holder, &holder) && strcmp(holder.note, job->state.schedule.text) == 0;
}

/* To "amend" a job with a schedule is to pause it, resume it, or change its list of hosts. */
static bool may_amend(const struct lock_job *job, const struct lock_fields *asked, const struct principal *by)
{
        if (lock_job_is_user(by, PRINCIPAL_ROOT) || lock_job_is_user(by, find_owner(job)))
                return true;
        /* A stranger may only add its host. */
        if (!lock_due_sets_host(asked->due.kind) || !lock_job_has_schedule_of(job, asked))
                return false;
        /* Root has the same uid everywhere. So the only stranger who may add a host to its job is root of a guest. */
        const bool is_root_of_guest = principal_is_root(by->text); /* any other root has returned above */
        if (strcmp(find_owner(job), PRINCIPAL_ROOT) == 0 && !is_root_of_guest)
                return false;
        /* The host must not push another one out of a full list. */
        return job->hosts.count < LIMIT_JOB_HOSTS || lock_job_hosts_find(&job->hosts, asked->holder) != 0;
}

/* True if the request runs or declares the job with the schedule that it already has. A host declares a job with
 * REVIVE, and "dlockctl job add" with ADD, which also sets the grace. Any other request gives false. */
static bool keeps_schedule(const struct lock_job *job, const struct lock_fields *asked)
{
        const bool runs_or_revives = asked->due.kind == LOCK_DUE_RUN || asked->due.kind == LOCK_DUE_REVIVE;
        const bool adds_again = asked->due.kind == LOCK_DUE_ADD && asked->due.grace_ms == job->state.schedule.grace_ms;

        return (runs_or_revives || adds_again) && lock_job_has_schedule_of(job, asked);
}

/* Decides whether "by" may run a job for a due time, or declare, amend or remove it. See the table above. */
bool lock_job_permits(const struct lock_table *table, const struct lock_fields *asked, const struct principal *by)
{
        const struct period_record *period = lock_table_get_period(table, &asked->name);
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);

        if (lock_job_is_scheduled(&job.state) && lock_due_amends(asked->due.kind))
                return may_amend(&job, asked, by);
        if (lock_job_may_change(table, period, &job, by))
                return true;
        if (lock_job_is_scheduled(&job.state))
                return keeps_schedule(&job, asked);

        /* There is no schedule yet. A stranger may then only run a new job, or one that it has run before. */
        const bool begins_run = asked->token != 0; /* only a run needs a hold */
        return begins_run && (!is_job || has_own_run(&job, USER_OF(by)));
}

/* --- who may reset a job --- */

/* A job with a schedule "is run by" its owner, and by the user of its last run if that run had a due time. These users
 * may reset it without being operators (replica/admin.c). A remote client never counts. */
bool lock_job_is_run_by(const struct lock_job *job, const struct principal *by)
{
        const bool made_last_due_run = job->runs[0].due_wall_ms != 0 && lock_job_is_user(by, job->runs[0].user);

        return !principal_is_remote(by->text) && (lock_job_is_user(by, job->state.schedule.user) || made_last_due_run);
}

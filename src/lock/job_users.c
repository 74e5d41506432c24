/* job_users.c - finds the owner of a job, and checks what other users may do. job_users.h has the rules. */
#include "lock/job_users.h"

#include <stdio.h>
#include <string.h>

const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1])
{
        (void)snprintf(user, LIMIT_PRINCIPAL_BYTES + 1, "%s%.*s", principal_is_guest(principal->text) ? "guest " : "",
                       (int)principal_user_size(principal->text), principal->text);
        return user;
}

static bool is_root(const char *user)
{
        return strcmp(user, PRINCIPAL_ROOT) == 0;
}

static bool is_user(const struct principal *principal, const char *user)
{
        char buffer[LIMIT_PRINCIPAL_BYTES + 1];

        return strcmp(lock_job_user_of(principal, buffer), user) == 0;
}

/* True if this user was the last to use the period. */
static bool is_period_of(const struct period_record *period, const char *user)
{
        return period->account && is_user(&period->account->principal, user);
}

/* True if this user made one of the job's recorded runs. Root may repeat the job of another user, and that must not
 * make root the owner (L14). So this function and find_last_user skip the runs with is_for_other_user. */
static bool has_run_of(const struct lock_job *job, const char *user)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (strcmp(job->runs[i].user, user) == 0 && !job->runs[i].is_for_other_user)
                        return true;
        return false;
}

static const char *find_last_user(const struct lock_job *job)
{
        size_t number = 0;

        while (number + 1 < job->run_count && job->runs[number].is_for_other_user)
                number++;
        return job->runs[number].user;
}

bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job, const char *user)
{
        if (table->level < LEVEL_JOB_HOSTS || !job->state.may_repeat || !is_root(user))
                return false;
        if (lock_job_is_scheduled(&job->state))
                return !is_root(job->state.schedule.user);
        return job->run_count > 0 && !has_run_of(job, PRINCIPAL_ROOT);
}

bool lock_job_is_gone(const struct lock_job *job)
{
        return job->state.is_removed && job->hosts.count == 0;
}

bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const char *user)
{
        if (!period || lock_job_is_gone(job) || is_root(user))
                return true;
        if (lock_job_is_scheduled(&job->state))
                return strcmp(user, job->state.schedule.user) == 0;
        if (period->job)
                return strcmp(user, find_last_user(job)) == 0 && !has_run_of(job, PRINCIPAL_ROOT);
        /* A period from an older feature level is stored without its user (names_user is false). A node that restarts
         * infers period->account from the client id, and so can disagree with the other nodes. From LEVEL_SUM on, all
         * nodes must give the same answer here (S1). So from that level on, such a period has no owner, and anybody may
         * change it. Below LEVEL_SUM, period->account decides, as for any other period. */
        if (!period->names_user && table->level >= LEVEL_SUM)
                return true;
        /* The lock has a period but is not a job. It belongs to the user who used it last. */
        return !period->account || is_period_of(period, user);
}

bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked)
{
        struct holder holder;

        return holder_get(asked->holder, &holder) && strcmp(holder.note, job->state.schedule.text) == 0;
}

/* Decides whether a user who is not the owner may pause or resume the job, or change its hosts. The owner may have
 * another uid on another host, and then looks like another user. So other users may send one kind of request: a
 * SET_HOST, which adds their host to the job's list. It must have the same schedule as the job.
 *
 * There are two more conditions. If root owns the job, the sender must be root of a guest (lock_job_may_change has
 * already accepted any other root). And the new host must not push another host out of a full list. */
static bool may_amend_as_other(const struct lock_job *job, const struct lock_fields *asked,
                               const struct principal *user)
{
        if (!lock_due_sets_host(asked->due.kind) || !lock_job_has_schedule_of(job, asked))
                return false;
        if (is_root(job->state.schedule.user) && !principal_is_root(user->text))
                return false;
        return job->hosts.count < LIMIT_JOB_HOSTS || lock_job_hosts_find(&job->hosts, asked->holder) != 0;
}

/* Decides whether the user may send this DUE or REMOVE_JOB request. A DUE with a token begins a run. A DUE without a
 * token either declares the job, which means that it sets the schedule, or changes the job's pause or hosts.
 *
 * Root and the owner may do everything. But the owner may have different uids on two hosts, and then looks like another
 * user. So other users may also run the job with the same schedule, and declare it again without a change.
 *
 * The rule is different if there is no schedule. Another user may then only begin a run, and only in two cases: the
 * lock is not a job yet, or one of the job's recorded runs is by that user. */
bool lock_job_permits(const struct lock_table *table, const struct lock_fields *asked, const struct principal *user)
{
        const struct period_record *period = lock_table_get_period(table, &asked->name);
        char name[LIMIT_PRINCIPAL_BYTES + 1];
        struct lock_job job;
        bool is_job = lock_job_read(period, &job);
        bool begins_run = asked->token != 0, removes_job = asked->due.kind == 0;

        /* A job that is gone has no owner, so anybody may declare it anew. But a request to pause or resume it, or to
         * change its hosts, still needs the last owner's rights. So check such a request as if the job had not been
         * removed. */
        if (lock_job_is_scheduled(&job.state) && lock_due_amends(asked->due.kind))
                job.state.is_removed = false;
        if (lock_job_may_change(table, period, &job, lock_job_user_of(user, name)))
                return true;
        if (!lock_job_is_scheduled(&job.state))
                return begins_run && (!is_job || has_run_of(&job, name));
        if (lock_due_amends(asked->due.kind))
                return may_amend_as_other(&job, asked, user);
        if (removes_job || !lock_job_has_schedule_of(&job, asked))
                return false;
        /* The request has the job's schedule. But "dlockctl job add" also sets the grace, so that must be the same
         * too. */
        return asked->due.kind != LOCK_DUE_ADD || asked->due.grace_ms == job.state.schedule.grace_ms;
}

bool lock_job_is_run_by(const struct lock_job *job, const struct principal *principal)
{
        if (principal_is_remote(principal->text))
                return false;
        bool made_last_scheduled_run = job->runs[0].due_wall_ms != 0 && is_user(principal, job->runs[0].user);

        return is_user(principal, job->state.schedule.user) || made_last_scheduled_run;
}

bool lock_job_may_end_watch(const struct period_record *period, const struct lock_job *job, const struct principal *by)
{
        return by && (is_user(by, PRINCIPAL_ROOT) || is_period_of(period, job->runs[0].user));
}

bool lock_job_outlasts_eviction(const struct period_record *period)
{
        bool evicts_root = is_period_of(period, PRINCIPAL_ROOT);
        struct lock_job job;

        (void)lock_job_read(period, &job);
        bool evicts_other_user = period->account && !evicts_root && !is_period_of(period, job.state.schedule.user);
        if (lock_job_is_scheduled(&job.state) && evicts_other_user)
                return true;
        for (const struct lock_run *run = job.runs; run < job.runs + job.run_count; run++)
                if (is_root(run->user) && (!evicts_root || strcmp(run->host, job.runs[0].host) != 0))
                        return true;
        return false;
}

bool lock_job_belongs_to_other_hosts(const struct period_record *period)
{
        struct lock_job job;

        return lock_job_read(period, &job) && (job.pause_id != 0 || job.hosts.count > 1) && period->account &&
               principal_is_root(period->account->principal.text);
}

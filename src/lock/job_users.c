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

static bool is_user(const struct principal *principal, const char *user)
{
        char buffer[LIMIT_PRINCIPAL_BYTES + 1];

        return strcmp(lock_job_user_of(principal, buffer), user) == 0;
}

/* Root of a guest does not count, because its user is "guest uid:0". */
static bool is_trusted_root(const char *user)
{
        return strcmp(user, PRINCIPAL_ROOT) == 0;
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

bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job,
                                     const struct principal *user)
{
        if (table->level < LEVEL_JOB_HOSTS || !job->state.may_repeat || !is_user(user, PRINCIPAL_ROOT))
                return false;
        if (lock_job_is_scheduled(&job->state))
                return !is_trusted_root(job->state.schedule.user);
        return job->run_count > 0 && !has_run_of(job, PRINCIPAL_ROOT);
}

bool lock_job_is_gone(const struct lock_job *job)
{
        return job->state.is_removed && job->hosts.count == 0;
}

bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *user)
{
        char name[LIMIT_PRINCIPAL_BYTES + 1];

        if (!period || lock_job_is_gone(job) || is_user(user, PRINCIPAL_ROOT))
                return true;
        if (lock_job_is_scheduled(&job->state))
                return is_user(user, job->state.schedule.user);
        if (period->job)
                return is_user(user, find_last_user(job)) && !has_run_of(job, PRINCIPAL_ROOT);
        /* The lock has a period but is not a job. It belongs to the user who used it last, if that user is known.
         *
         * An old period is stored without its user (names_user is false), so nodes may disagree about that user after a
         * restart. From LEVEL_SUM on they must all give the same answer (S1), so such a period has no owner. */
        if (!period->names_user && table->level >= LEVEL_SUM)
                return true;
        return !period->account || is_period_of(period, lock_job_user_of(user, name));
}

bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked)
{
        struct holder holder;

        return holder_get(asked->holder, &holder) && strcmp(holder.note, job->state.schedule.text) == 0;
}

/* Decides whether the user may "amend" a job with a schedule: pause it, resume it, or change its list of hosts. Root
 * and the owner may. Here, even a job that is gone still belongs to its last owner.
 *
 * The owner may have another uid on another host, and then looks like another user. So other users may add their host
 * to the list, on three conditions:
 * - They have the same schedule as the job.
 * - If root owns the job, they are at least root of a guest.
 * - Their host does not push another host out of a full list. */
static bool may_amend(const struct lock_job *job, const struct lock_fields *asked, const struct principal *user)
{
        if (is_user(user, PRINCIPAL_ROOT) || is_user(user, job->state.schedule.user))
                return true;
        if (!lock_due_sets_host(asked->due.kind) || !lock_job_has_schedule_of(job, asked))
                return false;
        if (is_trusted_root(job->state.schedule.user) && !principal_is_root(user->text))
                return false;
        return job->hosts.count < LIMIT_JOB_HOSTS || lock_job_hosts_find(&job->hosts, asked->holder) != 0;
}

/* Decides whether the user may send this request. It is either a REMOVE_JOB, or a DUE, which begins a run, amends the
 * job, or declares its schedule. */
bool lock_job_permits(const struct lock_table *table, const struct lock_fields *asked, const struct principal *user)
{
        const struct period_record *period = lock_table_get_period(table, &asked->name);
        char name[LIMIT_PRINCIPAL_BYTES + 1];
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);
        const bool begins_run = asked->token != 0;     /* only a run needs a hold */
        const bool removes_job = asked->due.kind == 0; /* a REMOVE_JOB leaves asked->due empty */

        if (lock_job_is_scheduled(&job.state) && lock_due_amends(asked->due.kind))
                return may_amend(&job, asked, user);
        if (lock_job_may_change(table, period, &job, user))
                return true;

        /* The user is neither root nor the owner. If there is no schedule yet, such a user may only begin a run, and
         * only of a new job or of one that it has run before. */
        if (!lock_job_is_scheduled(&job.state))
                return begins_run && (!is_job || has_run_of(&job, lock_job_user_of(user, name)));
        /* The user may be the owner under the uid of another host. So it may run and declare the job, as long as that
         * changes nothing. */
        if (removes_job || !lock_job_has_schedule_of(&job, asked))
                return false;
        /* The request has the job's schedule. But "dlockctl job add" also sets the grace, so that must be the same
         * too. */
        return asked->due.kind != LOCK_DUE_ADD || asked->due.grace_ms == job.state.schedule.grace_ms;
}

/* Decides whether a user who is no operator may reset a job with a schedule. The owner may, and so may the user of the
 * last run, if that run had a due time. A remote client never may. */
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

/* True if root has made a recorded run, even a repeat. Runs on ignored_host do not count, unless that is NULL. */
static bool has_root_run(const struct lock_job *job, const char *ignored_host)
{
        for (const struct lock_run *run = job->runs; run < job->runs + job->run_count; run++)
                if (is_trusted_root(run->user) && (!ignored_host || strcmp(run->host, ignored_host) != 0))
                        return true;
        return false;
}

bool lock_job_outlasts_eviction(const struct period_record *period)
{
        struct lock_job job;

        (void)lock_job_read(period, &job);
        /* Root of one host is evicted. The job stays if root also runs it elsewhere. */
        if (is_period_of(period, PRINCIPAL_ROOT))
                return has_root_run(&job, job.runs[0].host);
        /* An ordinary user is evicted. The job stays if somebody else owns its schedule, or if root runs it too. */
        const bool has_other_owner = period->account && !is_period_of(period, job.state.schedule.user);
        return (lock_job_is_scheduled(&job.state) && has_other_owner) || has_root_run(&job, NULL);
}

bool lock_job_belongs_to_other_hosts(const struct period_record *period)
{
        struct lock_job job;

        return lock_job_read(period, &job) && (job.pause_id != 0 || job.hosts.count > 1) && period->account &&
               principal_is_root(period->account->principal.text);
}

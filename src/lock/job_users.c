/* job_users.c - finds the owner of a job, and checks what other users may do.
 *
 * Root and the owner may change a job as they like. Any other user is a "stranger". But a stranger may really be the
 * owner, under the uid that it has on another host. So strangers may do what leaves the job as it is:
 *
 *   request                           a stranger may send it
 *   run for a due time, or declare    with the job's own schedule
 *   add its host to the job's list    with the job's own schedule, within the limits of may_amend()
 *   pause, resume, forget a host      never
 *   remove                            never
 *
 * A "user" is always a text such as "uid:1000": a principal without its host. Root of a guest is "guest uid:0", and
 * counts as an ordinary user. Only principal_is_root() accepts it too. */
#include "lock/job_users.h"

#include <stdio.h>
#include <string.h>

/* Gives the user of a principal. The text is valid until the end of the enclosing block. */
#define USER_OF(principal) lock_job_user_of(principal, (char[LIMIT_PRINCIPAL_BYTES + 1]){ 0 })

const char *lock_job_user_of(const struct principal *principal, char user[LIMIT_PRINCIPAL_BYTES + 1])
{
        (void)snprintf(user, LIMIT_PRINCIPAL_BYTES + 1, "%s%.*s", principal_is_guest(principal->text) ? "guest " : "",
                       (int)principal_user_size(principal->text), principal->text);
        return user;
}

static bool is_user(const struct principal *principal, const char *user)
{
        return strcmp(USER_OF(principal), user) == 0;
}

static bool is_root(const char *user)
{
        return strcmp(user, PRINCIPAL_ROOT) == 0;
}

static bool was_last_used_by(const struct period_record *period, const char *user)
{
        return period->account && is_user(&period->account->principal, user);
}

/* --- who owns a job --- */

/* A run is a user's "own" unless root made it to repeat the job of another user (L14). */
static bool has_own_run(const struct lock_job *job, const char *user)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (strcmp(job->runs[i].user, user) == 0 && !job->runs[i].is_for_other_user)
                        return true;
        return false;
}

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
        if (table->level < LEVEL_JOB_HOSTS || !job->state.may_repeat || !is_root(USER_OF(by)))
                return false;
        if (lock_job_is_scheduled(&job->state))
                return !is_root(find_owner(job));
        return job->run_count > 0 && !has_own_run(job, PRINCIPAL_ROOT);
}

bool lock_job_is_gone(const struct lock_job *job)
{
        return job->state.is_removed && job->hosts.count == 0;
}

bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *by)
{
        if (!period || lock_job_is_gone(job) || is_root(USER_OF(by)))
                return true;
        if (period->job)
                return is_user(by, find_owner(job));

        /* The lock has a period, but is no job. That period belongs to its last user, if that user is known.
         *
         * names_user says that the user is stored on disk. If it is not, a node forgets the user at a restart, while
         * others still know it. From LEVEL_SUM on, all nodes must decide alike (S1), so they all ignore such a user. */
        const bool has_known_user = period->account && (period->names_user || table->level < LEVEL_SUM);
        return !has_known_user || was_last_used_by(period, USER_OF(by));
}

/* --- who may send a request --- */

bool lock_job_has_schedule_of(const struct lock_job *job, const struct lock_fields *asked)
{
        struct holder holder;

        return holder_get(asked->holder, &holder) && strcmp(holder.note, job->state.schedule.text) == 0;
}

/* To "amend" a job with a schedule is to pause it, resume it, or change its list of hosts. For these requests, even a
 * job that is gone still belongs to its last owner. */
static bool may_amend(const struct lock_job *job, const struct lock_fields *asked, const struct principal *by)
{
        if (is_root(USER_OF(by)) || is_user(by, find_owner(job)))
                return true;
        /* A stranger may only add its host. */
        if (!lock_due_sets_host(asked->due.kind) || !lock_job_has_schedule_of(job, asked))
                return false;
        /* Root has the same uid everywhere. So the only stranger who may add a host to its job is root of a guest. */
        if (is_root(find_owner(job)) && !principal_is_root(by->text))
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

/* Decides about each of the requests that the head of this file lists. */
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
        const bool made_last_scheduled_run = job->runs[0].due_wall_ms != 0 && is_user(by, job->runs[0].user);

        return !principal_is_remote(by->text) && (is_user(by, job->state.schedule.user) || made_last_scheduled_run);
}

bool lock_job_may_end_watch(const struct period_record *period, const struct lock_job *job, const struct principal *by)
{
        return by && (is_root(USER_OF(by)) || was_last_used_by(period, job->runs[0].user));
}

/* --- when an operator evicts the last user of a period ---
 *
 * lock_period_evict() asks in this order:
 * 1. Does the job belong to other hosts? Then it stays unchanged.
 * 2. Does it outlast the eviction? Then it stays, but its period is reset. Otherwise it is deleted. */

bool lock_job_belongs_to_other_hosts(const struct period_record *period)
{
        const bool evicts_root_or_guest_root = period->account && principal_is_root(period->account->principal.text);
        struct lock_job job;

        return evicts_root_or_guest_root && lock_job_read(period, &job) && (job.pause_id != 0 || job.hosts.count > 1);
}

/* Runs on ignored_host do not count, unless that is NULL. */
static bool has_root_run_or_repeat(const struct lock_job *job, const char *ignored_host)
{
        for (const struct lock_run *run = job->runs; run < job->runs + job->run_count; run++)
                if (is_root(run->user) && (!ignored_host || strcmp(run->host, ignored_host) != 0))
                        return true;
        return false;
}

bool lock_job_outlasts_eviction(const struct period_record *period)
{
        struct lock_job job;

        (void)lock_job_read(period, &job);
        /* Root of one host is evicted. The job stays if root also runs it elsewhere. */
        if (was_last_used_by(period, PRINCIPAL_ROOT))
                return has_root_run_or_repeat(&job, job.runs[0].host);
        /* An ordinary user is evicted. The job stays if somebody else owns its schedule, or if root runs it too. */
        const bool evicts_stranger = period->account && !was_last_used_by(period, find_owner(&job));
        return (lock_job_is_scheduled(&job.state) && evicts_stranger) || has_root_run_or_repeat(&job, NULL);
}

/* job_users.c - finds the owner of a job. job_permit.c says what other users may do to it. */
#include "lock/job_users.h"

#include <stdio.h>
#include <string.h>

struct lock_job_user lock_job_user_of(const struct principal *principal)
{
        const char *prefix = principal_is_guest(principal->text) ? "guest " : "";
        const int size_without_host = (int)principal_user_size(principal->text);
        struct lock_job_user user = { .text = "" };

        (void)snprintf(user.text, sizeof(user.text), "%s%.*s", prefix, size_without_host, principal->text);
        return user;
}

bool lock_job_is_user(const struct principal *principal, const char *user)
{
        return strcmp(lock_job_user_of(principal).text, user) == 0;
}

/* --- who owns a job --- */

bool lock_job_has_own_run(const struct lock_job *job, const char *user)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (strcmp(job->runs[i].user, user) == 0 && !job->runs[i].is_for_other_user)
                        return true;
        return false;
}

const char *lock_job_find_owner(const struct lock_job *job)
{
        if (lock_job_is_scheduled(&job->state))
                return job->state.schedule.user;

        /* Only a schedule stores its owner, so here the recorded runs decide. Root comes first, so that nobody can take
         * over a job of root just by running it. */
        if (lock_job_has_own_run(job, PRINCIPAL_ROOT))
                return PRINCIPAL_ROOT;
        for (size_t i = 0; i < job->run_count; i++)
                if (!job->runs[i].is_for_other_user)
                        return job->runs[i].user;

        /* No own run is left in the record. The oldest run decides, if there is one. */
        return job->run_count > 0 ? job->runs[job->run_count - 1].user : "";
}

static bool belongs_to_ordinary_user(const struct lock_job *job)
{
        if (lock_job_is_scheduled(&job->state))
                return strcmp(job->state.schedule.user, PRINCIPAL_ROOT) != 0;
        return job->run_count > 0 && !lock_job_has_own_run(job, PRINCIPAL_ROOT);
}

bool lock_job_repeats_for_other_user(const struct lock_table *table, const struct lock_job *job,
                                     const struct principal *by)
{
        /* Entries of a lower level never record that a run was for another user (SAFETY.md M8). */
        if (table->level < LEVEL_JOB_HOSTS)
                return false;
        return job->state.may_repeat && lock_job_is_user(by, PRINCIPAL_ROOT) && belongs_to_ordinary_user(job);
}

/* --- what an owner may do --- */

/* Returns who has used the lock last, or NULL if that is unknown. */
static const struct principal *find_last_user(const struct lock_table *table, const struct period_record *period)
{
        /* Old versions stored the record without its user, so a node forgets that user at a restart. From LEVEL_SUM on,
         * the tables of all nodes must be equal, so the other nodes ignore that user too (SAFETY.md S8). */
        const bool must_ignore_user = !period->names_user && table->level >= LEVEL_SUM;

        if (!period->account || must_ignore_user)
                return NULL;
        return &period->account->principal;
}

bool lock_job_may_change(const struct lock_table *table, const struct period_record *period, const struct lock_job *job,
                         const struct principal *by)
{
        /* A name is free for everybody if it is unused, or if all hosts have removed its job. */
        if (!period || lock_job_get_status(job) == LOCK_JOB_GONE)
                return true;
        if (lock_job_is_user(by, PRINCIPAL_ROOT))
                return true;
        if (period->job)
                return lock_job_is_user(by, lock_job_find_owner(job));

        /* The lock is in use, but is no job yet. Its last user counts as the owner. */
        const struct principal *last_user = find_last_user(table, period);
        return !last_user || lock_job_is_user(by, lock_job_user_of(last_user).text);
}

/* True if "by" may allow an extra run of a job with a schedule without being an operator (replica/admin.c). */
bool lock_job_is_run_by(const struct lock_job *job, const struct principal *by)
{
        const struct lock_run *last_run = &job->runs[0];
        const bool was_run_by_schedule = last_run->due_wall_ms != 0;

        if (principal_is_remote(by->text))
                return false;
        if (lock_job_is_user(by, job->state.schedule.user))
                return true;
        return was_run_by_schedule && lock_job_is_user(by, last_run->user);
}

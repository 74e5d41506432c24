/* job_manage.c - applies the log entries that amend or remove a job.
 *
 * A job is a command that one of several hosts runs at each "due time" of a schedule. To "amend" a job is to pause it,
 * resume it, or change the list of its hosts. The leader has checked that the sender may do so (ADD-ONS.md L9). This
 * file finds out whether an entry has an effect, and job_lifecycle.c and job_hosts.c make the change.
 *
 * The table stores a job as bytes in the struct period_record of its lock. So a change decodes a copy with
 * lock_job_read(), changes that, and stores it with lock_job_write(). A missing job is decoded as all zero.
 * table->last_index and table->last_wall_ms belong to the entry that is being applied. */
#include <string.h>

#include "base/level.h"
#include "lock/job_apply.h"
#include "lock/job_table.h"
#include "lock/job_users.h"

/* Returns false if the job is paused already. */
static bool try_pause(const struct lock_table *table, struct lock_job *job)
{
        if (lock_job_has_pause(job))
                return false;
        lock_job_pause(job, table->last_index, table->last_wall_ms, age_now_ms(table));
        return true;
}

/* Resumes a paused job. The request must have the id of the current pause, or else the function returns false.
 *
 * The request carries the due times from which the schedule continues. A request that was delayed since before the last
 * run could set the schedule back to a due time before that run. The id rules that out. A client can know the id only
 * after the pause has begun, and no run begins during a pause. So a request with the right id is newer than the last
 * run. */
static bool try_resume(const struct lock_table *table, struct lock_job *job, const struct lock_due *due)
{
        if (!lock_job_has_pause(job) || job->pause_id != due->id)
                return false;
        lock_job_resume(job, &due->start, age_now_ms(table));
        return true;
}

static bool try_delete(const struct lock_table *table, struct lock_job *job, const struct lock_fields *asked)
{
        if (!lock_job_is_in_table(job) || job->state.is_removed || !lock_job_table_is_held(table, asked))
                return false;
        (void)lock_job_mark_removed(job, age_now_ms(table));
        job->deployed_ms = age_now_ms(table);
        return true;
}

/* Decodes the job into *job, and amends that copy. Returns false if the request changes nothing. The leader calls this
 * too, to see whether a request needs an entry. */
bool lock_job_amend_copy(const struct lock_table *table, const struct lock_fields *asked, struct lock_job *job)
{
        (void)lock_job_read(lock_table_get_period(table, &asked->name), job);
        if (!lock_job_is_scheduled(&job->state))
                return false;

        switch (asked->due.kind) {
        case LOCK_DUE_SET_HOST:
        case LOCK_DUE_SET_COMMAND:
                return lock_job_hosts_set(&job->hosts, asked, table->last_index, age_now_ms(table));
        case LOCK_DUE_FORGET_HOST:
                return lock_job_hosts_forget(&job->hosts, asked->due.id);
        case LOCK_DUE_PAUSE:
                return try_pause(table, job);
        case LOCK_DUE_RESUME:
                return try_resume(table, job, &asked->due);
        case LOCK_DUE_DELETE:
                return try_delete(table, job, asked);
        case LOCK_DUE_DEPLOY:
        case LOCK_DUE_RUN:
        case LOCK_DUE_ADD:
        case LOCK_DUE_REVIVE:
                break; /* these amend nothing, and go to job_declare.c */
        }
        return false;
}

/* The request describes its process as a holder would, and has the reason as its state. */
static struct lock_job_pauser describe_pauser(struct holder_view sender, const struct principal *by)
{
        struct lock_job_pauser pauser = {};
        struct holder holder;

        if (by->size == 0 || !holder_get(sender, &holder))
                return pauser;
        (void)strcpy(pauser.user, lock_job_user_of(by).text);
        (void)strcpy(pauser.host, holder.host);
        (void)strcpy(pauser.reason, holder.state);
        return pauser;
}

void lock_job_amend(struct lock_table *table, const struct lock_fields *asked, const struct principal *by)
{
        struct lock_job job;

        if (!lock_job_amend_copy(table, asked, &job))
                return;
        /* A node of a lower level would store other bytes (SAFETY.md M8). */
        if (asked->due.kind == LOCK_DUE_PAUSE && table->level >= LEVEL_PAUSER)
                job.pauser = describe_pauser(asked->holder, by);
        lock_job_write(table, lock_table_get_period(table, &asked->name), &job);
        if (asked->due.kind == LOCK_DUE_RESUME && lock_job_is_in_table(&job))
                lock_job_table_end_pause(table, &asked->name, asked->due.id);
}

/* "remover" describes the client that asked. */
void lock_job_remove(struct lock_table *table, const struct lock_name *name, struct holder_view remover)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        /* The table may have forgotten the job since the leader decided. */
        if (!lock_job_read(period, &job))
                return;

        switch (lock_job_mark_removed(&job, age_now_ms(table))) {
        case LOCK_JOB_KEEP_RECORD:
                /* Other hosts may still start the job, so only the remover's host leaves its list. */
                (void)lock_job_hosts_forget(&job.hosts, lock_job_hosts_find(&job.hosts, remover));
                lock_job_write(table, period, &job);
                break;
        case LOCK_JOB_KEEP_MARK:
                /* The emptied record only tells the alarm that the job has not recovered. It must block no run. */
                lock_period_end_early(period);
                lock_job_write(table, period, &job);
                break;
        case LOCK_JOB_KEEP_NOTHING:
                lock_period_forget(table, period);
                break;
        }
}

/* job_manage.c - applies the entries that change a job without running it (L9, L13).
 *
 * An entry of the type DUE can "declare" a job, which sets its schedule. It can also "amend" the job, which pauses or
 * resumes it, or changes the list of the hosts that start it. A REMOVE_JOB removes the job. Other hosts may still start
 * a removed job, so its record normally stays for a while, and a declaration can bring it back.
 *
 * The table has a record for each lock with a "period", a time in which the lock must not be used again. A job is
 * stored in that record. lock_job_read decodes a copy, and lock_job_write stores it.
 *
 * Two concerns recur below:
 * - If the command of a run never starts, the run is "taken back", which restores the job's earlier state. A change
 *   that must not get lost in this way clears job->can_undo.
 * - A job is "late" if an expected success has not come. A pause or a removal ends that, but the alarm must not report
 *   a recovery. lock_job_prevent_false_recovery tells it so, by setting state.unwatched_ms if the job is late. */
#include "lock/job_apply.h"

/* --- declaring --- */

/* Clears the record of a removed job that is declared again. The job may have been removed on one host only, so the
 * list of the other hosts stays. If there are such hosts, a paused job also stays paused. */
static void clear_removed_job(struct lock_job *job)
{
        struct lock_job fresh = { .state.unwatched_ms = job->state.unwatched_ms, .hosts = job->hosts };

        if (job->hosts.count > 0) {
                fresh.pause_id = job->pause_id;
                fresh.paused_wall_ms = job->paused_wall_ms;
        }
        *job = fresh;
}

/* Starts the job anew with the schedule of this declaration. Its first run is expected at the next due time. */
static void start_schedule(const struct lock_table *table, struct lock_job *job, const struct lock_fields *asked,
                           const char *owner)
{
        if (job->state.is_removed)
                clear_removed_job(job);
        job->state.may_repeat = job->can_undo = false;             /* may_repeat allows an extra run after a reset */
        lock_job_adopt_schedule(table, &job->state, asked, owner); /* sets its text, grace and owner */
        lock_schedule_move(&job->state.schedule, &asked->due.start, age_now_ms(table)); /* sets its due times */
        lock_schedule_set_alarm(&job->state.schedule, age_now_ms(table));
}

/* Applies a declaration to *job, without storing it. Returns the job's period, or NULL if nothing changes.
 * - LOCK_DUE_ADD comes from "dlockctl job add". The sender becomes the owner, but root can name another user.
 * - LOCK_DUE_REVIVE comes from a host that starts the job, and may find it removed or without a schedule. */
static struct period_record *declare_job(struct lock_table *table, const struct lock_change *change,
                                         struct period_record *period, struct lock_job *job)
{
        const bool is_active = lock_job_is_scheduled(&job->state) && !job->state.is_removed;
        const char *sender = USER_OF(&change->principal);

        if (!lock_job_may_change(table, period, job, &change->principal))
                return NULL;
        if (change->due.kind == LOCK_DUE_ADD) {
                const struct principal named_user = principal_of_uid(change->due.uid);
                const char *owner = lock_job_is_user(&change->principal, PRINCIPAL_ROOT) ? named_user.text : sender;

                if (is_active && lock_job_has_schedule_of(job, &change->fields))
                        lock_job_adopt_schedule(table, &job->state, &change->fields, owner); /* the due times stay */
                else
                        start_schedule(table, job, &change->fields, owner);
        } else if (is_active) {
                return NULL; /* there is nothing to revive */
        } else if (lock_job_has_schedule_of(job, &change->fields)) {
                /* A removed job is revived with its old schedule, and keeps its runs. */
                lock_schedule_set_alarm(&job->state.schedule, age_now_ms(table));
        } else {
                /* The job is revived with another schedule, or gets its first one. */
                start_schedule(table, job, &change->fields, sender);
        }

        if (!period) {
                /* A request for a reset names the period by its token. So the period needs one, even before the first
                 * run. */
                period = lock_table_add_period(table, &change->name, 0);
                period->client = change->client;
                period->token = table->last_index;
        }
        if (!period->job)
                lock_period_charge(table, period, &change->principal); /* it counts for the sender's limits */
        return period;
}

/* Applies a DUE that begins a run, or one that only declares the job. The former has the token of its hold, and
 * job_begin.c does most of its work. Either brings a removed job back. */
void lock_job_apply_due(struct lock_table *table, const struct lock_change *change)
{
        struct period_record *period = lock_table_get_period(table, &change->name);
        bool begins_run = change->token != 0;
        struct lock_job job;

        /* If a removed job comes back, the alarm must not report the lateness or failure from before its removal. */
        if (lock_job_read(period, &job) && job.state.is_removed) {
                job.state.schedule.alarm_age_ms = 0;
                job.state.schedule.has_failed = false;
        }
        period =
                begins_run ? lock_job_begin_due(table, change, period, &job) : declare_job(table, change, period, &job);
        if (!period)
                return;
        period->names_user = true; /* the stored row of a job always includes its user */
        /* state.kind has the flags of the last run. Until there is one, it has those of the declaration. */
        if (begins_run || job.run_count == 0)
                job.state.kind = change->due.start.until_success ? RUN_UNTIL_SUCCESS : 0;
        job.state.changed_ms = age_now_ms(table);
        /* A success is expected since the last one. A new job has had none, so it counts from now. */
        if (job.state.expected_since_ms == 0)
                job.state.expected_since_ms = job.state.changed_ms;
        job.state.is_removed = false;
        lock_job_write(table, period, &job);
}

/* --- amending and removing --- */

/* Pauses the job (L13). Returns false if it is paused already. A run in progress can no longer be taken back, because
 * that would restore the state from before the pause. */
static bool pause_job(const struct lock_table *table, struct lock_job *job)
{
        if (job->pause_id != 0)
                return false;
        lock_job_prevent_false_recovery(table, &job->state);
        job->pause_id = table->last_index;
        job->paused_wall_ms = table->last_wall_ms;
        job->can_undo = false;
        return true;
}

/* Resumes a paused job. The request must have the id of the current pause, or else the function returns false.
 *
 * The request carries the due times from which the schedule continues. A request that was delayed since before the last
 * run could set the schedule back to a due time before that run. The id rules that out. A client can know the id only
 * after the pause has begun, and no run begins during a pause. So a request with the right id is newer than the last
 * run. */
static bool resume_job(const struct lock_table *table, struct lock_job *job, const struct lock_due *due)
{
        if (job->pause_id == 0 || job->pause_id != due->id)
                return false;
        job->pause_id = job->paused_wall_ms = 0;
        job->state.may_repeat = false;
        job->state.changed_ms = age_now_ms(table);
        lock_schedule_resume(&job->state.schedule, &due->start, age_now_ms(table));
        return true;
}

/* Decodes the job into *job, and applies a pause, a resume or a change of the hosts to that copy. Returns false if the
 * request changes nothing. */
bool lock_job_amend_copy(const struct lock_table *table, const struct lock_fields *asked, struct lock_job *job)
{
        if (!lock_job_read(lock_table_get_period(table, &asked->name), job) || !lock_job_is_scheduled(&job->state))
                return false;
        if (lock_due_sets_host(asked->due.kind))
                return lock_job_hosts_set(&job->hosts, asked, table->last_index, age_now_ms(table));
        if (asked->due.kind == LOCK_DUE_FORGET_HOST)
                return lock_job_hosts_forget(&job->hosts, asked->due.id);
        if (asked->due.kind == LOCK_DUE_PAUSE)
                return pause_job(table, job);
        return resume_job(table, job, &asked->due);
}

void lock_job_amend(struct lock_table *table, const struct lock_fields *asked)
{
        struct lock_job job;

        if (lock_job_amend_copy(table, asked, &job))
                lock_job_write(table, lock_table_get_period(table, &asked->name), &job);
}

/* Removes a job. "remover" describes the client that asked, whose host is taken off the job's list. A job with a
 * schedule keeps its record, and is only marked as removed. */
void lock_job_remove(struct lock_table *table, const struct lock_name *name, struct holder_view remover)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        /* The table may have forgotten the job since the leader decided. */
        if (!lock_job_read(period, &job))
                return;
        lock_job_prevent_false_recovery(table, &job.state);
        if (!lock_job_is_scheduled(&job.state)) {
                if (job.state.unwatched_ms == 0) {
                        lock_period_forget(table, period);
                        return;
                }
                /* The job is late now, or it was late earlier and has not succeeded since. Keep an empty record, so
                 * that the alarm does not take the removal for a recovery. */
                job = (struct lock_job){ .state.unwatched_ms = job.state.unwatched_ms };
                period->age_ms = period->end_ms = 0;
        }
        job.can_undo = false;
        (void)lock_job_hosts_forget(&job.hosts, lock_job_hosts_find(&job.hosts, remover));
        job.state.is_removed = true;
        job.state.changed_ms = age_now_ms(table);
        lock_job_write(table, period, &job);
}

/* job_reset.c - ends the period of a lock early (ADD-ONS.md L10, L13).
 *
 * After a nightly backup has run, its lock cannot be used again for some hours. That time is its "period". The record
 * of the period names the grant that used the lock last (its token), and the user of that grant (its account). If the
 * runs are recorded, the lock is a "job", and the record has that job too.
 *
 * Three events end a period early, and each has a section below:
 *
 *   it is given back   The holder never started its command, so the period should not have begun.
 *   it is reset        A person wants one extra run, and calls "dlockctl reset-period".
 *   it is evicted      An operator deletes all that one user has on one host.
 *
 * The leader has already checked who may do so. Each node applies the event here, and nothing can fail. A job is stored
 * as bytes: lock_job_read() decodes a copy, and lock_job_write() stores it. job->runs[0] is the newest run. */
#include <string.h>

#include "lock/job_apply.h"
#include "lock/job_table.h"

/* Returns NULL if the lock has no period, or if another grant has used the lock since. */
static struct period_record *find_period(struct lock_table *table, const struct lock_name *name, uint64_t token)
{
        struct period_record *period = lock_table_get_period(table, name);

        return period && period->token == token ? period : NULL;
}

/* "user" has no host, as in "uid:1000". A record that an old version has stored may belong to nobody. */
static bool belongs_to(const struct period_record *period, const char *user)
{
        return period->account && lock_job_is_user(&period->account->principal, user);
}

/* Ends the period, and stores the job with all its runs. */
static void end_period_of_job(struct lock_table *table, struct period_record *period, struct lock_job *job)
{
        lock_period_end_early(period);
        job->state.failures = 0;
        /* The job may have saved its old period, in case its newest run never starts. That must not come back. */
        lock_job_discard_undo(job);
        lock_job_write(table, period, job);
}

/* --- a period is given back --- */

void lock_period_give_back(struct lock_table *table, const struct lock_name *name, uint64_t token)
{
        struct period_record *period = find_period(table, name, token);
        struct lock_job job;

        if (!period)
                return;

        const bool is_job = lock_job_read(period, &job);
        if (is_job)
                end_period_of_job(table, period, &job);
        else
                lock_period_forget(table, period);
}

/* --- a period is reset --- */

/* An alarm goes off if a job with --every stops running. True if this reset also turns that alarm off. */
static bool silences_alarm(const struct lock_table *table, const struct period_record *period,
                           const struct lock_job *job, const struct principal *by)
{
        /* An operator can reset a task, but cannot start it. So the alarm must still tell if no replica runs it. */
        if (table->level >= LEVEL_TASKS && lock_job_is_task(job))
                return false;
        if (lock_job_is_scheduled(&job->state))
                return false; /* a schedule outlasts a reset */
        if (lock_job_is_user(by, PRINCIPAL_ROOT))
                return true;
        /* Bob could take the lock of Alice's job without a run, and reset the period that now belongs to him. That must
         * not silence her alarm. */
        return belongs_to(period, job->runs[0].user);
}

void lock_period_reset(struct lock_table *table, const struct lock_name *name, uint64_t token,
                       const struct principal *by)
{
        struct period_record *period = find_period(table, name, token);
        struct lock_job job;

        if (!period)
                return;

        const bool is_job = lock_job_read(period, &job);
        if (!is_job) {
                lock_period_forget(table, period);
                return;
        }

        /* An entry of a lower level allows no extra run (SAFETY.md M8). */
        if (table->level >= LEVEL_DUE)
                lock_job_allow_repeat(&job, period);

        if (silences_alarm(table, period, &job, by)) {
                /* If the job is late, people must not be told that it has recovered. */
                lock_job_prevent_false_recovery(&job, age_now_ms(table));
                job.state.expect_ms = 0; /* the interval of --every */
        }
        end_period_of_job(table, period, &job);
}

/* --- a period is evicted ---
 *
 * The period belongs to the evicted user. Its job is deleted with it, unless somebody else still needs that job:
 *
 *   evicted is     and the job                          so it is
 *   uid 0          is paused, or has several hosts      kept
 *   anybody        is in a named table                  kept for root, and else passed to root
 *   root           was run by root on another host too  passed to root
 *   anybody else   was run by root too                  passed to root
 *   anybody else   has the schedule of another user     passed to root
 *
 * The first matching row counts. "Root" is uid 0 of a trusted host; on an untrusted one, uid 0 is an ordinary user. */

enum job_fate {
        FATE_KEEP,         /* nothing changes */
        FATE_PASS_TO_ROOT, /* the period ends, and the job counts for the quota of root */
        FATE_DELETE,
};

static bool is_run_of_root(const struct lock_run *run)
{
        return strcmp(run->user, PRINCIPAL_ROOT) == 0;
}

static bool has_root_run(const struct lock_job *job)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (is_run_of_root(&job->runs[i]))
                        return true;
        return false;
}

/* The evicted host is taken to be the host of the newest run. */
static bool has_root_run_elsewhere(const struct lock_job *job)
{
        const char *evicted_host = job->runs[0].host;

        for (size_t i = 0; i < job->run_count; i++)
                if (is_run_of_root(&job->runs[i]) && strcmp(job->runs[i].host, evicted_host) != 0)
                        return true;
        return false;
}

static bool has_schedule_of_other_user(const struct period_record *period, const struct lock_job *job)
{
        if (!period->account || !lock_job_is_scheduled(&job->state))
                return false;
        return !belongs_to(period, job->state.schedule.user);
}

static enum job_fate choose_fate(const struct period_record *period, const struct lock_job *job)
{
        const bool evicts_uid_0 = period->account && principal_is_root(period->account->principal.text);

        /* Operators evict uid 0 of a dead host to free its locks. That must not end the pause of a job, or make the
         * job's other hosts repeat the last run (ADD-ONS.md L13). */
        if (evicts_uid_0 && (lock_job_has_pause(job) || job->hosts.count > 1))
                return FATE_KEEP;
        /* No start would declare such a job again. */
        if (lock_job_is_in_table(job))
                return belongs_to(period, PRINCIPAL_ROOT) ? FATE_KEEP : FATE_PASS_TO_ROOT;
        if (belongs_to(period, PRINCIPAL_ROOT))
                return has_root_run_elsewhere(job) ? FATE_PASS_TO_ROOT : FATE_DELETE;
        if (has_root_run(job) || has_schedule_of_other_user(period, job))
                return FATE_PASS_TO_ROOT;
        return FATE_DELETE;
}

void lock_period_evict(struct lock_table *table, struct period_record *period)
{
        static const struct principal root = { .size = sizeof(PRINCIPAL_ROOT) - 1, .text = PRINCIPAL_ROOT };
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);
        const enum job_fate fate = is_job ? choose_fate(period, &job) : FATE_DELETE;

        switch (fate) {
        case FATE_KEEP:
                break;
        case FATE_PASS_TO_ROOT:
                lock_period_charge(table, period, &root);
                end_period_of_job(table, period, &job);
                break;
        case FATE_DELETE:
                lock_period_forget(table, period);
                break;
        }
}

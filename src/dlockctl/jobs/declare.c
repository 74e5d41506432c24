/* declare.c - sends the schedule of a job to the cluster.
 *
 * The cluster has one current schedule for each job. A declaration replaces it by the schedule that this host wants.
 * If the two differ, all earlier due times count as done.
 *
 * That is dangerous while hosts disagree. Say that web1 has a new schedule, web2 has the old one, and configuration
 * management repeats "job add" on both. If each declared its schedule in turn, the job might never be due. So web2,
 * which only repeats its old setup, "yields" while web1 uses the current schedule: it sends no declaration. It
 * learns of web1 from job->hosts, where the cluster records each host of the job with the schedule that it uses. */
#include "declare.h"

#include <pwd.h>

#include "hosts.h"
#include "schedule.h"

static struct schedule get_schedule(const struct job_setup *setup)
{
        return (struct schedule){ setup->calendar, setup->options.late_after_ms, setup->options.until_success };
}

void declare_read(const struct tool *tool, struct declaration *declaration)
{
        job_read_or_exit(tool, declaration->setup->name, &declaration->job);
        const char *refusal = schedule_refuse_zone(tool->dlock, &declaration->job, &declaration->setup->calendar);
        if (refusal)
                tool_die(EXIT_FORBIDDEN, "%s", refusal);
}

/* True if a due time has come, and its run has not begun. */
static bool is_due(const struct job *job)
{
        return job->age_ms >= job->due.next_age_ms;
}

static bool yields_to_other_schedule(struct dlock *dlock, const struct declaration *declaration)
{
        const struct job *job = &declaration->job;
        const struct job_host *own = job_hosts_find(job, hosts_own_name(dlock, job));
        const char *current = job->schedule, *wanted = declaration->setup->calendar.text;

        /* There is no conflict if the job has no schedule now, or has the wanted one. */
        if (!*current || job->removed || calendar_same_schedule(current, wanted))
                return false;

        /* If this host has the wanted schedule neither in its timer nor in its record, the user is changing it on
         * purpose. */
        const bool is_recorded_here = own && own->has_timer && calendar_same_schedule(own->schedule, wanted);
        if (!declaration->has_same_timer && !is_recorded_here)
                return false;

        /* This host only repeats its setup. It yields if another host uses the current schedule. */
        for (size_t i = 0; i < job->host_count; i++)
                if (&job->hosts[i] != own && calendar_same_schedule(job->hosts[i].schedule, current))
                        return true;

        /* Otherwise it yields in two cases. If no hosts are recorded, as in an old cluster, such a host may still
         * exist. And if the job is due, a declaration would cancel that run. */
        return job->host_count == 0 || is_due(job);
}

/* True if the job was removed, but should go on with its old runs and due times. That is so if this host still has
 * its service, or if the job is moving here from another host. */
static bool revives_removed_job(struct dlock *dlock, const struct declaration *declaration)
{
        const struct job *job = &declaration->job;

        if (!job->removed || !calendar_same_schedule(job->schedule, declaration->setup->calendar.text))
                return false;
        if (declaration->has_same_service)
                return true;
        /* A job is moving if it was in use until now, and has run only on other hosts. If a due time has passed
         * without a run, the job was no longer in use. */
        const bool was_in_use = job->run_count > 0 && !job->due.is_paused && !is_due(job);
        return was_in_use && !job_hosts_last_run(job, hosts_own_name(dlock, job));
}

bool declare_is_needed(struct dlock *dlock, const struct declaration *declaration)
{
        const struct schedule schedule = get_schedule(declaration->setup);
        const struct job *job = &declaration->job;

        if (hosts_need_record(dlock, job, &schedule.calendar))
                return true;
        if (yields_to_other_schedule(dlock, declaration))
                return false;
        return job->removed || !calendar_same_schedule(job->schedule, schedule.calendar.text) ||
               job->grace_ms != schedule_get_grace_ms(&schedule);
}

/* Returns whether the cluster has said yes. A failure ends the command. */
static bool send_due(const struct tool *tool, const char *name, struct dlock_due due, enum dlock_due_kind kind)
{
        due.kind = kind;
        return job_ask(tool, &(struct dlock_request){ .operation = DLOCK_OP_DUE, .lock = name, .due = &due });
}

void declare_job(const struct tool *tool, const struct declaration *declaration)
{
        const struct job_setup *setup = declaration->setup;
        const struct schedule schedule = get_schedule(setup);
        struct due_start start;

        if (yields_to_other_schedule(tool->dlock, declaration))
                return;
        if (!schedule_find_start(&schedule, &start))
                tool_die(EXIT_USAGE, "no due time is near this host's clock");
        const struct passwd *user = getpwnam(setup->user);
        if (!user)
                tool_die(EXIT_USAGE, "the user %s is gone", setup->user);
        struct dlock_due due = schedule_describe(&schedule, DLOCK_DUE_ADD, &start);
        /* The nodes compare schedules as texts, and would take "0 0 * * *" after "@daily" for a change. So the job's
         * own spelling is sent, which keeps its due times. */
        if (calendar_same_schedule(declaration->job.schedule, due.schedule))
                due.schedule = declaration->job.schedule;
        /* The cluster counts this time as done, so the first run is at the next due time. */
        due.due_wall_ms = start.now_wall_ms;
        due.uid = user->pw_uid;
        /* ADD alone would clear the runs of a removed job, so REVIVE brings the job back first. Its answer does not
         * matter, because ADD declares the job in either case. */
        if (revives_removed_job(tool->dlock, declaration))
                (void)send_due(tool, setup->name, due, DLOCK_DUE_REVIVE);
        if (!send_due(tool, setup->name, due, DLOCK_DUE_ADD))
                tool_exit(EXIT_NO);
}

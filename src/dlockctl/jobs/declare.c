#include "declare.h"

#include "command.h"
#include "hosts.h"
#include "schedule.h"

static struct schedule get_schedule(const struct job_setup *setup)
{
        return (struct schedule){ setup->calendar, setup->options.late_after_ms, setup->options.until_success };
}

void declare_read(const struct tool *tool, struct declaration *declaration)
{
        const char *name = declaration->setup->name, *refusal;
        struct dlock_answer answer;

        declaration->job = (struct job){ .run_count = 0 };
        (void)job_is_yes(tool, name, jobs_ask(tool->dlock, name, true, jobs_copy, &declaration->job, &answer), &answer);
        refusal = schedule_refuse_zone(tool->dlock, &declaration->job, &declaration->setup->calendar);
        if (refusal)
                tool_die(EXIT_FORBIDDEN, "%s", refusal);
}

/* True if this host only repeats its old schedule, while another host has given the job a new one. It must not declare
 * the job then. Each declaration counts all earlier due times as done, so two hosts could put off every run in turn. */
static bool yields_to_other_schedule(struct dlock *dlock, const struct declaration *declaration)
{
        const struct job *job = &declaration->job;
        const struct job_host *own = job_hosts_find(job, hosts_own_name(dlock, job));
        const char *schedule = declaration->setup->calendar.text;
        bool is_repeat =
                declaration->has_timer || (own && own->has_timer && calendar_same_schedule(own->schedule, schedule));

        /* The job's schedule wins only if it differs, and this host has had its own one before. */
        if (!is_repeat || !*job->schedule || job->removed || calendar_same_schedule(job->schedule, schedule))
                return false;
        for (size_t i = 0; i < job->host_count; i++)
                if (&job->hosts[i] != own && calendar_same_schedule(job->hosts[i].schedule, job->schedule))
                        return true;
        /* No other recorded host has the job's schedule: that host is gone, or is too old to record itself. This host
         * still yields if no hosts are recorded at all, or if a due time is waiting for its run. */
        return job->host_count == 0 || job->age_ms >= job->due.next_age_ms;
}

/* True if the job was removed, but should go on with its old runs and due times. That is so if this host still has its
 * unit. It is also so if the job moves here: it has only run elsewhere, and no due time has passed since. */
static bool revives_removed_job(struct dlock *dlock, const struct declaration *declaration)
{
        const struct job *job = &declaration->job;

        if (!job->removed || !calendar_same_schedule(job->schedule, declaration->setup->calendar.text))
                return false;
        return declaration->has_service ||
               (job->run_count > 0 && !job->due.is_paused && job->age_ms < job->due.next_age_ms &&
                !job_hosts_last_run(job, hosts_own_name(dlock, job)));
}

bool declare_is_needed(struct dlock *dlock, const struct declaration *declaration)
{
        const struct schedule schedule = get_schedule(declaration->setup);
        const struct job *job = &declaration->job;

        if (hosts_lack_record(dlock, job, &schedule.calendar))
                return true;
        return !yields_to_other_schedule(dlock, declaration) &&
               (job->removed || !calendar_same_schedule(job->schedule, schedule.calendar.text) ||
                job->grace_ms != schedule_get_grace_ms(&schedule));
}

void declare_job(const struct tool *tool, const struct declaration *declaration)
{
        const struct job_setup *setup = declaration->setup;
        const struct schedule schedule = get_schedule(setup);
        const struct passwd *user;
        struct due_start start;
        struct dlock_due due;
        const struct dlock_request request = { .operation = DLOCK_OP_DUE, .lock = setup->name, .due = &due };

        if (yields_to_other_schedule(tool->dlock, declaration))
                return;
        if (!schedule_find_start(&schedule, &start))
                tool_die(EXIT_USAGE, "no due time is near this host's clock");
        user = getpwnam(setup->user);
        if (!user)
                tool_die(EXIT_USAGE, "the user %s is gone", setup->user);
        due = schedule_describe(&schedule, DLOCK_DUE_REVIVE, &start);
        /* The nodes compare schedules as texts, and would take "0 0 * * *" after "@daily" for a change. So the job's
         * own spelling is sent, which keeps its due times. */
        if (calendar_same_schedule(declaration->job.schedule, due.schedule))
                due.schedule = declaration->job.schedule;
        /* The cluster counts this time as done, so the first run is at the next due time. */
        due.due_wall_ms = start.now_wall_ms;
        due.uid = user->pw_uid;
        if (revives_removed_job(tool->dlock, declaration))
                (void)job_ask(tool, &request);
        due.kind = DLOCK_DUE_ADD;
        if (!job_ask(tool, &request))
                tool_exit(EXIT_NO);
}

#include "new_cluster.h"

#include <pwd.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/file.h"
#include "dlockctl/host/systemctl.h"
#include "dlockctl/jobs/declare.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/jobs/jobs.h"
#include "dlockctl/jobs/unit_file.h"
#include "dlockctl/jobs/units.h"
#include "report/job_tables.h"

/* "dlockctl leave" keeps the units, and only disables the timers. */
static bool read_enabled_job(const char *path, struct job_setup *ret_setup)
{
        if (units_try_read(path, ret_setup) != UNITS_READ)
                return false;
        return file_may_exist(phrase(UNIT_FILE_TIMER_LINKS "%s", job_unit(ret_setup->name, "timer")));
}

static void report_skipped_job(struct dlock *dlock, const struct job *job, const struct job_setup *setup)
{
        /* The cluster cannot report a job that it does not know. But its start fails, and this host reports that. */
        if (job_is_in_table(job))
                hosts_record(dlock, job, &setup->calendar, setup->options.with, setup->table_hash);
        else
                (void)SYSTEMCTL("start", job_unit(setup->name, "service"), "--no-block");

        tool_warn_once(
                phrase("this host skips jobs of the table %s, because the cluster lacks them or has other commands. "
                       "Apply the table again on each of its hosts: %s",
                       setup->table, job_table_advise_apply(setup->name, strcmp(setup->user, "root") == 0)));
}

/* True if the cluster knows nothing of the last "job add" or "job apply" of this host. */
static bool lacks_plain_job(struct dlock *dlock, const struct job *job, const struct job_setup *setup)
{
        const struct job_host *own = job_hosts_find(job, hosts_own_name(dlock, job));

        if (job_is_in_table(job))
                return false;
        if (job->schedule[0] == '\0' || job->removed)
                return true;
        return own && !calendar_same_schedule(own->schedule, setup->calendar.text) &&
               !calendar_same_schedule(job->schedule, setup->calendar.text);
}

/* As after "job add", the first run is at the next due time. */
static void declare_plain_job(struct dlock *dlock, const struct job_setup *setup)
{
        const struct schedule schedule = declare_get_schedule(setup);
        struct dlock_answer answer;
        struct due_start times;
        struct job job;

        if (!getpwnam(setup->user) || !schedule_find_start(&schedule, &times))
                return;

        const struct dlock_due add = declare_make_body(setup, &schedule, /* current= */ "");
        const struct dlock_request request = { .operation = DLOCK_OP_DUE, .lock = setup->name, .due = &add };

        if (dlock_ask(dlock, &request, &answer) == 0 && jobs_look(dlock, setup->name, &job))
                (void)hosts_record_command(dlock, &job, &setup->calendar, setup->options.with, job_hash_command(setup));
}

void new_cluster_check_jobs(struct dlock *dlock)
{
        _cleanup_free_ const char **services = units_list_services();

        (void)fflush(stdout);
        for (size_t i = 0; services && services[i]; i++) {
                struct job job = { .run_count = 0 };
                struct dlock_answer answer;
                struct job_setup setup;

                if (!read_enabled_job(services[i], &setup))
                        continue;

                const int r = jobs_ask(dlock, setup.name, /* consistent= */ true, jobs_copy, &job, &answer);
                if (r < 0 || (answer.outcome != DLOCK_YES && answer.outcome != DLOCK_NO))
                        return;
                if (setup.table && !job_table_wants(&job, setup.table_hash, setup.calendar.text))
                        report_skipped_job(dlock, &job, &setup);
                if (!setup.table && lacks_plain_job(dlock, &job, &setup))
                        declare_plain_job(dlock, &setup);
        }
}

void new_cluster_check_jobs_at(const struct tool *tool, const char *socket)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;

        if (socket[0] != '\0' && tool_new_handle(tool, socket, &dlock) == EXIT_YES)
                new_cluster_check_jobs(dlock);
}

/* --- due times that old data knows nothing of --- */

struct overdue_jobs {
        struct overdue_job {
                const char *name, *schedule;
        } *all;
        size_t count, capacity;
};

static void collect_overdue_job(const struct job *job, void *data)
{
        struct overdue_jobs *jobs = data;

        if (job->schedule[0] == '\0' || job->removed || job->due.is_paused || job->age_ms < job->due.next_age_ms)
                return;
        ARRAY_RESERVE(jobs->all, jobs->capacity, jobs->count + 1);
        jobs->all[jobs->count++] = (struct overdue_job){ phrase("%s", job->name), phrase("%s", job->schedule) };
}

void new_cluster_skip_due_times_at(const struct tool *tool, const char *socket)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        struct overdue_jobs jobs = { .count = 0 };
        struct dlock_answer answer;
        char *names = "";

        if (socket[0] == '\0' || tool_new_handle(tool, socket, &dlock) != EXIT_YES)
                return;
        (void)jobs_ask(dlock, /* name= */ NULL, /* consistent= */ true, collect_overdue_job, &jobs, &answer);
        for (size_t i = 0; i < jobs.count; i++)
                if (job_skip_past_due_times(dlock, jobs.all[i].name, jobs.all[i].schedule))
                        phrase_join(&names, ", ", jobs.all[i].name);
        free(jobs.all);

        (void)fflush(stdout);
        if (names[0] != '\0')
                tool_warn(
                        "the old cluster may have run these jobs, so they wait for their next due times: %s. "
                        "To run one sooner: dlockctl job run NAME",
                        names);
}

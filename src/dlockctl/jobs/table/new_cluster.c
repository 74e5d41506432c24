#include "new_cluster.h"

#include <string.h>

#include "base/os/file.h"
#include "dlockctl/host/systemctl.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/jobs/units.h"
#include "report/job_tables.h"

/* "dlockctl leave" keeps the units, and only disables the timers. */
static bool read_enabled_job_of_table(const char *path, struct job_setup *ret_setup)
{
        if (units_try_read(path, ret_setup) != UNITS_READ || !ret_setup->table)
                return false;
        return file_may_exist(phrase(UNITS_TIMER_LINKS "%s", job_unit(ret_setup->name, "timer")));
}

static void report_skipped_job(struct dlock *dlock, const struct job *job, const struct job_setup *setup)
{
        /* The cluster cannot report a job that it does not know. But its start fails, and this host reports that. */
        if (job_is_in_table(job))
                hosts_record(dlock, job, &setup->calendar, setup->table_hash);
        else
                (void)SYSTEMCTL("start", job_unit(setup->name, "service"), "--no-block");

        tool_warn_once(
                phrase("this host skips jobs of the table %s, because the cluster lacks them or has other commands. "
                       "Apply the table again on each of its hosts: %s",
                       setup->table, job_table_advise_apply(setup->name, strcmp(setup->user, "root") == 0)));
}

void new_cluster_check_tables(struct dlock *dlock)
{
        _cleanup_free_ const char **services = units_list_services();

        (void)fflush(stdout);
        for (size_t i = 0; services && services[i]; i++) {
                struct job job = { .run_count = 0 };
                struct dlock_answer answer;
                struct job_setup setup;

                if (!read_enabled_job_of_table(services[i], &setup))
                        continue;

                const int r = jobs_ask(dlock, setup.name, /* consistent= */ true, jobs_copy, &job, &answer);
                if (r < 0 || (answer.outcome != DLOCK_YES && answer.outcome != DLOCK_NO))
                        return;
                if (!job_table_wants(&job, setup.table_hash, setup.calendar.text))
                        report_skipped_job(dlock, &job, &setup);
        }
}

void new_cluster_check_tables_at(const struct tool *tool, const char *socket)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;

        if (socket[0] != '\0' && tool_new_handle(tool, socket, &dlock) == EXIT_YES)
                new_cluster_check_tables(dlock);
}

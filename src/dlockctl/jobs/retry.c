/* retry.c - dlockctl job retry SERVICE, which dlock-retry@ runs when this host has got that service.
 *
 * At a due time, each host starts a job with --with, and waits in case the service comes to it. But "job run" starts
 * the job only on the service's host. If the service then leaves, no start waits on the new one, and its timer may not
 * fire for an hour. So this command starts each job of the service that is still owed a run (ADD-ONS.md L90). */
#include <string.h>

#include "dlockctl/host/systemctl.h"
#include "jobs.h"
#include "schedule.h"
#include "units.h"
#include "with.h"

static bool is_owed_run(const struct job_setup *setup, const struct job *job)
{
        const struct schedule schedule = { .calendar = setup->calendar, .until_success = setup->options.until_success };
        struct due_start times;

        if (!schedule_find_start(&schedule, &times))
                return false;

        switch (due_judge(&job->due, &times, job->age_ms)) {
        case DUE_RETRY:
        case DUE_STAND_BY: /* the cluster has not yet seen the end of the run on the old host */
        case DUE_REPEAT:   /* the service has left before the run of "job run" began */
                return true;
        case DUE_FIRST: /* the timer has started the job for that */
        case DUE_SKIP:
                break;
        }
        return false;
}

/* After a failure of the cluster it returns false, and the job's timer makes up for that. */
static bool must_start(const struct tool *tool, const struct job_setup *setup, const char *service)
{
        _cleanup_dlock_ struct dlock *dlock = nullptr;
        struct tool of_job = *tool;
        char ignored[ERROR_BYTES];
        struct job job;

        /* A job may have servers of its own. The sandbox has no home in which the library could keep a client id. */
        of_job.servers = setup->options.servers ?: tool->servers;
        if (tool_make_handle(&of_job, "dlock-retry", &dlock, ignored, sizeof(ignored)) < 0)
                return false;
        if (!jobs_look(dlock, setup->name, &job))
                return false;

        const char *followed = with_find_service(dlock, &job, setup->options.with, setup->table != nullptr);

        return followed && strcmp(followed, service) == 0 && is_owed_run(setup, &job);
}

void job_retry(struct tool *tool, char **operands)
{
        _cleanup_free_ const char **paths = units_list_services();

        for (size_t i = 0; paths && paths[i]; i++) {
                PHRASE_SCOPE;
                struct job_setup setup;

                if (units_try_read(paths[i], &setup) != UNITS_READ || !must_start(tool, &setup, operands[0]))
                        continue;
                /* A person who has stopped the timer wants no start on this host. */
                if (systemctl_is(job_unit(setup.name, "timer"), "active"))
                        (void)SYSTEMCTL("start", job_unit(setup.name, "service"), "--no-block");
        }
}

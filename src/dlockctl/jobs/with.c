#include "with.h"

#include <string.h>
#include <unistd.h>

#include "dlockctl/service/files.h"
#include "hosts.h"
#include "units.h"

const char *with_parse(const char *text)
{
        struct setup setup;

        return setup_derive_names(&setup, text) ? setup.name : NULL;
}

const char *with_check_length(const struct calendar *schedule, const char *service)
{
        char text[JOB_HOST_TEXT_BYTES];

        if (job_host_format(schedule->text, service, text))
                return NULL;
        return phrase("the schedule and --with are too long: expected up to %d bytes together", DLOCK_SCHEDULE_MAX);
}

void with_warn_if_missing(const char *service)
{
        if (service && !drop_in_exists(phrase(HOLD_UNIT_PREFIX "%s.service", service)))
                tool_warn("warning: this host has no service %s, so the job does not run here; see dlockctl service",
                          service);
}

bool with_is_gate_open(const char *service)
{
        PHRASE_SCOPE;

        return access(phrase(GROUP_GATE, service), F_OK) == 0;
}

bool with_is_running(const char *service)
{
        PHRASE_SCOPE;
        struct service_state state;
        struct setup setup;

        if (!with_is_gate_open(service) || !setup_derive_names(&setup, service))
                return false;
        setup_read_state(&setup, &state);
        return state.phase == SERVICE_RUNNING;
}

/* In a named table, the newest file decides, and a host with another one skips the job. */
const char *with_find_service(struct dlock *dlock, const struct job *job, const char *own_option, bool is_in_table)
{
        if (own_option)
                return own_option;
        if (is_in_table || !job_hosts_find_service(job, /* except_host= */ ""))
                return NULL;
        return job_hosts_find_service(job, hosts_own_name(dlock, job));
}

/* Without the hold unit, such a job finds its service nowhere, even if that runs on as an ordinary unit. */
void with_warn_of_jobs(const char *service)
{
        _cleanup_free_ const char **paths = units_list_services();
        struct job_setup job;

        for (size_t i = 0; paths && paths[i]; i++) {
                if (units_try_read(paths[i], &job) != UNITS_READ || !job.options.with)
                        continue;
                if (strcmp(job.options.with, service) == 0)
                        tool_warn(
                                "warning: the job %s has --with %s, so it no longer runs here. If no host has that "
                                "service, remove the job, or repeat it on each host without the option",
                                job.name, service);
        }
}

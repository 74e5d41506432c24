#include "shutdown/manager.h"

#include <string.h>
#include <systemd/sd-bus.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/text.h"

#define ADDRESS "unix:path=/run/systemd/private"
#define SYSTEMD "org.freedesktop.systemd1"
#define SYSTEMD_PATH "/org/freedesktop/systemd1"
/* The destination, the object and the interface of a call. */
#define TO_MANAGER SYSTEMD, SYSTEMD_PATH, SYSTEMD ".Manager"

void manager_done(struct manager *manager)
{
        manager->bus = sd_bus_close_unref(manager->bus);
}

void manager_jobs_done(struct manager_jobs *jobs)
{
        free(jobs->all);
        *jobs = (struct manager_jobs){ 0 };
}

static int open_connection(struct manager *manager)
{
        int r = sd_bus_new(&manager->bus);

        if (r >= 0)
                r = sd_bus_set_address(manager->bus, ADDRESS);
        if (r >= 0)
                r = sd_bus_start(manager->bus);
        return r;
}

static int begin_call(struct manager *manager)
{
        int r;

        if (!manager->bus)
                return open_connection(manager);
        /* systemd sends all its signals to this socket, unasked. They would pile up. */
        do
                r = sd_bus_process(manager->bus, NULL);
        while (r > 0);
        return r;
}

static int end_call(struct manager *manager, int r)
{
        if (r >= 0)
                return 0;
        manager_done(manager);
        return r;
}

static int read_jobs(sd_bus_message *reply, struct manager_jobs *ret_jobs)
{
        struct manager_jobs jobs = { 0 };
        int r = sd_bus_message_enter_container(reply, 'a', "(usssoo)");

        while (r > 0) {
                struct manager_job job = { 0 };
                const char *unit, *type, *state;

                r = sd_bus_message_read(reply, "(usssoo)", &job.id, &unit, &type, &state, NULL, NULL);
                if (r <= 0)
                        break;
                (void)text_add(job.unit, sizeof(job.unit), "%s", unit);
                job.is_stop = strcmp(type, "stop") == 0;
                job.is_running = strcmp(state, "running") == 0;
                jobs.all = alloc_resized(jobs.all, jobs.count + 1, sizeof(job));
                jobs.all[jobs.count++] = job;
        }
        if (r < 0)
                manager_jobs_done(&jobs);
        else
                *ret_jobs = jobs;
        return r;
}

int manager_list_jobs(struct manager *manager, struct manager_jobs *ret_jobs)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_call_method(manager->bus, TO_MANAGER, "ListJobs", NULL, &reply, "");
        if (r >= 0)
                r = read_jobs(reply, ret_jobs);
        return end_call(manager, r);
}

int manager_list_jobs_behind(struct manager *manager, uint32_t job, struct manager_jobs *ret_jobs)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
        _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_call_method(manager->bus, TO_MANAGER, "GetJobAfter", &error, &reply, "u", job);
        if (sd_bus_error_has_name(&error, SYSTEMD ".NoSuchJob")) {
                *ret_jobs = (struct manager_jobs){ 0 };
                return 0;
        }
        if (r >= 0)
                r = read_jobs(reply, ret_jobs);
        return end_call(manager, r);
}

int manager_is_unit_up(struct manager *manager, const char *unit, bool *ret_is_up)
{
        _cleanup_free_ char *path = NULL, *state = NULL;
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_path_encode(SYSTEMD_PATH "/unit", unit, &path);
        if (r >= 0)
                r = sd_bus_get_property_string(manager->bus, SYSTEMD, path, SYSTEMD ".Unit", "ActiveState", NULL,
                                               &state);
        if (r >= 0)
                *ret_is_up = TEXT_IS_ONE_OF(state, "active", "reloading");
        return end_call(manager, r);
}

int manager_get_age(struct manager *manager, const char *unit, uint64_t *ret_ms)
{
        _cleanup_free_ char *path = NULL;
        uint64_t begin_us = 0;
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_path_encode(SYSTEMD_PATH "/unit", unit, &path);
        if (r >= 0)
                r = sd_bus_get_property_trivial(manager->bus, SYSTEMD, path, SYSTEMD ".Unit",
                                                "InactiveExitTimestampMonotonic", NULL, 't', &begin_us);
        if (r >= 0)
                *ret_ms = clock_monotonic_ms() - begin_us / 1000;
        return end_call(manager, r);
}

static bool is_systemctl(const char *command_line)
{
        return text_after(command_line, "systemctl ") || text_after(command_line, "/bin/systemctl ") ||
               text_after(command_line, "/usr/bin/systemctl ");
}

int manager_runs_systemctl(struct manager *manager, const char *unit)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_call_method(manager->bus, TO_MANAGER, "GetUnitProcesses", NULL, &reply, "s", unit);
        if (r >= 0)
                r = sd_bus_message_enter_container(reply, 'a', "(sus)");
        while (r > 0) {
                const char *command_line;

                r = sd_bus_message_read(reply, "(sus)", NULL, NULL, &command_line);
                if (r > 0 && is_systemctl(command_line))
                        return 1;
        }
        return end_call(manager, r);
}

int manager_signal(struct manager *manager, const char *unit, int signal_number)
{
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_call_method(manager->bus, TO_MANAGER, "KillUnit", NULL, NULL, "ssi", unit, "main",
                                       signal_number);
        return end_call(manager, r);
}

static int queue_job(struct manager *manager, const char *method, const char *unit)
{
        int r = begin_call(manager);

        if (r >= 0)
                r = sd_bus_call_method(manager->bus, TO_MANAGER, method, NULL, NULL, "ss", unit, "fail");
        return end_call(manager, r);
}

int manager_start(struct manager *manager, const char *unit)
{
        return queue_job(manager, "StartUnit", unit);
}

int manager_restart(struct manager *manager, const char *unit)
{
        return queue_job(manager, "TryRestartUnit", unit);
}

/* add_print.c - the output of "dlockctl job add".
 *
 * phrase() formats a string that lives until this command ends (base/phrase.h), so no string is freed here. */
#include "add_print.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dlockctl/jobs/command_file.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/jobs/units.h"
#include "dlockctl/lease/times.h"
#include "dlockctl/jobs/with.h"

#define DUE_TIMES_SHOWN 3

/* The next due times, in seconds since 1970. */
struct due_times {
        int64_t at_s[DUE_TIMES_SHOWN];
};

static struct due_times find_due_times(const struct new_job *job)
{
        int64_t time_s = (int64_t)(clock_wall_ms() / 1000);
        struct due_times times;

        for (size_t i = 0; i < DUE_TIMES_SHOWN; i++) {
                time_s = calendar_next(&job->setup.calendar, time_s);
                times.at_s[i] = time_s;
        }

        return times;
}

/* --- standard output --- */

void add_print_json(const struct new_job *job, const struct add_result *result)
{
        const struct due_times times = find_due_times(job);
        struct json_object *files = job_list_files(job->setup.name, /* with_files= */ true);
        struct json_object *next_times = json_object_new_array();

        for (size_t i = 0; i < DUE_TIMES_SHOWN; i++)
                (void)json_object_array_add(next_times, json_object_new_int64(1000 * times.at_s[i]));

        /* The object owns both arrays, and tool_put_json() frees it. */
        struct json_object *object = JSON_OBJECT(JSON_STRING("job", job->setup.name));
        JSON_ADD(object, { "files", files });
        JSON_ADD(object, JSON_STRING("schedule", job->setup.calendar.text));
        JSON_ADD(object, { "next_wall_ms", next_times });
        JSON_ADD(object, JSON_BOOL("changed", result->has_changed));
        JSON_ADD(object, JSON_BOOL("paused", result->record.due.is_paused));
        tool_put_json(object);
        (void)fflush(stdout);
}

void add_print_due_times(const struct new_job *job)
{
        const struct due_times times = find_due_times(job);
        char buffer[48];

        (void)printf("The next due times are:\n");
        for (size_t i = 0; i < DUE_TIMES_SHOWN; i++)
                (void)printf("  %s\n", calendar_format(&job->setup.calendar, times.at_s[i], buffer));
        (void)fflush(stdout);
}

void add_print_units(const struct new_job *job, const char *remark)
{
        (void)printf("# %s\n%s\n", job_unit_path(job->setup.name, "timer"), job->timer_text);
        (void)printf("# %s\n%s\n", job_unit_path(job->setup.name, "service"), job->service_text);
        (void)printf("# %s\n%s\n", command_file_path(&job->setup), command_file_compose(&job->setup));
        (void)printf("%s ", remark);
        add_print_due_times(job);
}

/* --- standard error --- */

static const char *describe_change(const struct add_result *result)
{
        if (!result->has_changed)
                return "is unchanged";
        if (result->had_units)
                return "was changed";
        return "was added";
}

/* Returns "web1", or "one of web1, web2". */
static const char *describe_hosts(const struct job *record)
{
        const char *names = job_hosts_list(record, /* only_timers= */ false);

        if (names[0] == '\0')
                return "one of its hosts";
        if (record->host_count > 1)
                return phrase("one of %s", names);
        return names;
}

void add_print_summary(struct dlock *dlock, const struct new_job *job, const struct add_result *result)
{
        const char *other_hosts = hosts_list_others(dlock, &result->record, /* only_timers= */ false);

        /* Each host has its own copy of the command. If ours has changed, the others may still have the old one. */
        const bool has_replaced_service = result->had_units && !result->had_same_service;
        const bool others_may_differ = has_replaced_service && other_hosts[0] != '\0';
        const char *hosts = others_may_differ ? "this host" : describe_hosts(&result->record);

        tool_warn("%s %s. It runs as %s in %s, on %s: %s", job->setup.name, describe_change(result), job->setup.user,
                  job->directory, hosts, job->command_text);
        if (others_may_differ)
                tool_warn("this command has not changed %s; repeat it there, unless you have done so", other_hosts);
        if (job->setup.options.with)
                tool_warn("it runs only where %s runs, so add it on each host of that service",
                          job->setup.options.with);
        else if (job->setup.options.standby)
                tool_warn("this host is a standby: it runs the job only if the others are down, drained or failing");
}

/* A run holds the job's lock as a lease, which expires unless it is renewed within its ttl. */
void add_print_lease_times(const struct new_job *job)
{
        const struct job_options *options = &job->setup.options;
        const struct terms terms = {
                .ttl_ms = options->ttl_ms,
                .lock_delay_ms = -1, /* the default */
                .kill_after_ms = -1, /* the default */
        };
        struct lease_times lease;

        (void)lease_plan_times(&terms, /* kills_at_once= */ false, &lease);

        /* Without --ttl and --until-success, the ttl grows with the time between two runs. */
        if (options->ttl_ms == 0 && !options->until_success) {
                const struct due_times times = find_due_times(job);
                const uint64_t interval_ms = 1000 * (uint64_t)(times.at_s[1] - times.at_s[0]);

                times_lengthen_for_job(&lease, interval_ms, options->late_after_ms);
        }

        times_tell(&lease, "a run", /* is_taken_over= */ options->until_success);
}

static bool is_regular_file(int fd)
{
        struct stat status;

        return fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
}

void add_print_redirection_warning(void)
{
        static const char text[] =
                "warning: your shell has taken a | or > for this dlockctl, and may have overwritten a file. "
                "If that pipe or redirection belongs to the job, repeat job add with the whole line in quotes";

        if (isatty(STDOUT_FILENO))
                return;

        if (isatty(STDERR_FILENO)) {
                tool_warn("%s", text);
                return;
        }

        /* After ">>file 2>&1", only standard input is still the terminal, so the warning is written there. */
        if (isatty(STDIN_FILENO) && is_regular_file(STDOUT_FILENO))
                (void)dprintf(STDIN_FILENO, "dlockctl: %s\n", text);
}

static bool do_hosts_differ(const struct job *record)
{
        bool ignored;

        return job_hosts_differ_since(record, &ignored) != 0;
}

void add_print_warnings(struct dlock *dlock, const struct new_job *job, const struct add_result *result)
{
        const char *name = job->setup.name;

        with_warn_if_missing(job->setup.options.with);
        if (result->record.due.is_paused)
                tool_warn("%s stays paused; to end the pause: dlockctl job resume %s", name, jobs_quote(name));
        if (do_hosts_differ(&result->record))
                tool_warn("its hosts differ now, so change the others too: %s", job_hosts_describe(&result->record));

        job_warn_of_host(dlock);
}

/* add.c - dlockctl job add: sets up a job on this host.
 *
 * A job is a command that runs on a schedule, each time on only one of several hosts. It is stored in two places:
 *
 *   - Each host has two systemd units for it: a timer, and a service. The command is in a private file.
 *   - The cluster has a record with its schedule and its hosts. To "declare" the job means to send that schedule.
 *
 * install() brings both up to date, so the command can be repeated at any time. With --print, nothing is changed.
 * new_job.c checks the command line, and add_print.c has the output.
 *
 * A step that fails prints a message and ends dlockctl, either by itself or through tool_require(). */
#include <unistd.h>

#include "dlockctl/host/systemctl.h"
#include "dlockctl/jobs/declare.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/jobs/install.h"
#include "dlockctl/jobs/needs_own.h"
#include "dlockctl/jobs/table/way_back.h"
#include "dlockctl/jobs/unit_file.h"
#include "dlockctl/jobs/units.h"
#include "add_print.h"
#include "new_job.h"

/* How the units on this host compare with the wanted ones. */
struct old_units {
        bool exist;
        bool has_same_timer;
        bool has_same_service;
        bool are_up_to_date; /* both are the same, and the timer is on */
};

static struct old_units compare_units(const struct new_job *job)
{
        const char *name = job->setup.name;
        const bool exist = job_has_units(name);
        const bool has_same_timer = unit_file_has_text(job_unit_path(name, "timer"), job->timer_text);
        const bool has_same_service = units_have_service(&job->setup, job->service_text);

        return (struct old_units){
                .exist = exist,
                .has_same_timer = has_same_timer,
                .has_same_service = has_same_service,
                .are_up_to_date = has_same_timer && has_same_service && systemctl_is_on(job_unit(name, "timer")),
        };
}

/* The caller then reads the cluster's record into the field "job" of the result. */
static struct declaration make_declaration(const struct new_job *job, const struct old_units *old)
{
        return (struct declaration){
                .setup = &job->setup,
                .has_same_timer = old->has_same_timer,
                .has_same_service = old->has_same_service,
        };
}

/* Adds this host to the cluster's record of the job, and refreshes *record. A failure is ignored, because each start
 * of the job tries the same. */
static void register_host(struct dlock *dlock, const struct new_job *job, struct job *record)
{
        struct job_setup setup = job->setup;

        setup.line = job_format_shell_line(&setup);
        if (jobs_look(dlock, setup.name, record))
                (void)hosts_record_command(dlock, record, &setup.calendar, setup.options.with,
                                           job_hash_command(&setup));

        needs_own_publish(dlock, setup.name, /* timeout_ms= */ 0);
        needs_own_warn(dlock, setup.name);

        /* Read it again, so that it lists this host too. */
        (void)jobs_look(dlock, job->setup.name, record);
}

static struct add_result install(struct tool *tool, const struct new_job *job)
{
        const struct old_units old = compare_units(job);
        struct declaration declaration = make_declaration(job, &old);

        tool_require(tool_open(tool));
        declare_read(tool, &declaration);

        /* The cluster comes first, because a new timer fires at once, and must then find that nothing is due. */
        const bool has_changed = !old.are_up_to_date || declare_is_needed(tool->dlock, &declaration);
        if (has_changed && !way_back_check_job(tool, &job->setup))
                tool_die(EXIT_USAGE, "nothing was changed");
        if (has_changed)
                declare_job(tool, &declaration);

        /* Also for unchanged units, because an interrupted command may have left systemd with the old ones. */
        install_write_units(&job->setup, job->service_text, job->timer_text);
        install_start_jobs((const struct job_setup *[]){ &job->setup }, 1);
        register_host(tool->dlock, job, &declaration.job);

        return (struct add_result){
                .has_changed = has_changed,
                .had_units = old.exist,
                .had_same_service = old.has_same_service,
                .record = declaration.job,
        };
}

/* Finds out whether install() would change anything. If the cluster does not answer, only the units count. */
static struct add_result predict(struct tool *tool, const struct new_job *job)
{
        const struct old_units old = compare_units(job);
        struct declaration declaration = make_declaration(job, &old);
        bool would_change = false;

        if (!old.are_up_to_date)
                would_change = true;
        else if (tool_open(tool) == EXIT_YES && jobs_look(tool->dlock, job->setup.name, &declaration.job))
                would_change = declare_is_needed(tool->dlock, &declaration);

        return (struct add_result){
                .has_changed = would_change,
                .had_units = old.exist,
                .had_same_service = old.has_same_service,
                .record = declaration.job,
        };
}

/* --- one function for each combination of --print and --json --- */

static void add_with_text(struct tool *tool, const struct new_job *job)
{
        const struct add_result result = install(tool, job);

        add_print_summary(tool->dlock, job, &result);

        if (isatty(STDOUT_FILENO))
                add_print_due_times(job);
        else if (result.has_changed)
                add_print_units(job, "Wrote these files, and started the timer.");
        else
                add_print_units(job, "These files are unchanged.");

        add_print_lease_times(job);
        add_print_redirection_warning();
        add_print_warnings(tool->dlock, job, &result);
}

static void add_with_json(struct tool *tool, const struct new_job *job)
{
        const struct add_result result = install(tool, job);

        add_print_summary(tool->dlock, job, &result);
        add_print_json(job, &result);
        add_print_warnings(tool->dlock, job, &result);
}

static void preview_with_text(const struct new_job *job)
{
        const bool has_ttl_option = job->setup.options.ttl_ms != 0;

        add_print_units(job, "Nothing was written.");
        if (has_ttl_option)
                add_print_lease_times(job);
}

static void preview_with_json(struct tool *tool, const struct new_job *job)
{
        const struct add_result result = predict(tool, job);

        add_print_json(job, &result);
}

void job_add(struct tool *tool, char **operands)
{
        const struct job_options *options = tool->options;
        const struct new_job job = new_job_from_command_line(tool, operands);

        if (options->print && tool->json)
                preview_with_json(tool, &job);
        else if (options->print)
                preview_with_text(&job);
        else if (tool->json)
                add_with_json(tool, &job);
        else
                add_with_text(tool, &job);
}

/* new_job.c - checks the command line of "dlockctl job add", and composes the job's units in memory. */
#include "new_job.h"

#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/host/systemctl.h"
#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/exec_words.h"
#include "dlockctl/jobs/schedule.h"
#include "dlockctl/jobs/unit_text.h"
#include "dlockctl/jobs/units.h"
#include "dlockctl/jobs/variables_owner.h"
#include "dlockctl/jobs/with.h"
#include "dlockctl/suggest.h"
#include "typed_command.h"
#include "dlockctl/retype.h"

/* --timeout limits the wait for the cluster. A value this large was probably meant to limit the job's command. */
#define SUSPICIOUS_TIMEOUT_MS 30000

struct operands {
        const char *name;
        struct calendar schedule;
        const char *const *command_words; /* ends with NULL */
};

/* --- checks, each of which may end dlockctl --- */

static struct operands parse_operands(const struct job_options *options, char **words)
{
        if (!words[1] || !words[2])
                tool_die(EXIT_USAGE, "missing argument: expected dlockctl job add JOB '30 2 * * *' -- COMMAND");

        struct operands operands = { .name = words[0], .command_words = (const char *const *)&words[2] };

        if (!options->exact_name)
                tool_require(suggest_check_name(operands.name));
        if (!job_unit(operands.name, "timer"))
                tool_die(EXIT_USAGE, "the name is too long for a unit: expected up to %d letters",
                         JOB_ESCAPED_BYTES_MAX);
        if (!schedule_parse(words[1], /* suggests_every= */ false, &operands.schedule))
                tool_exit(EXIT_USAGE);

        const char *problem = with_check_length(&operands.schedule, options->with);
        if (problem)
                tool_die(EXIT_USAGE, "%s", problem);

        return operands;
}

static void require_root_and_systemd(void)
{
        if (geteuid() != 0)
                tool_die(EXIT_USAGE, "only root can add a job with a timer");
        if (!systemd_runs())
                tool_die(EXIT_USAGE,
                         "cannot add a job: systemd does not run on this host; a crontab can use dlockctl run --at");
}

static void refuse_shared_variables(const char *name)
{
        const char *problem = variables_owner_judge_name(name);

        if (problem)
                tool_die(EXIT_USAGE, "%s", problem);
}

/* "dlockctl job apply FILE" is the other way to set up jobs. Its jobs must be changed in that file. */
static void refuse_job_from_file(const char *name)
{
        struct job_setup installed;
        const bool has_applied_service = units_read(job_unit_path(name, "service"), &installed) && installed.is_applied;

        if (has_applied_service && installed.table)
                tool_die(EXIT_USAGE, JOB_IS_IN_TABLE, name, installed.table);
        /* Only "job apply" writes a file of variables. "job remove" would delete it, so the advice keeps the job. */
        if (file_may_exist(env_file_path(name)))
                tool_die(EXIT_USAGE,
                         "%s was set up by job apply: change it in its file, and apply that again. "
                         "If you have no such file, write one: dlockctl job export >site.jobs",
                         name);
        if (has_applied_service)
                tool_die(EXIT_USAGE,
                         "%s was set up by job apply: change it in its file, and apply that again. If you have no "
                         "such file, remove the job here, and repeat job add. First: dlockctl job remove %s",
                         name, jobs_quote(name));
}

/* name is NULL for root. The result is in a buffer of libc, which the next look-up may overwrite. */
static const struct passwd *require_user(const char *name)
{
        const struct passwd *user = name ? getpwnam(name) : getpwuid(0);

        if (!user)
                tool_die(EXIT_USAGE, "invalid --user %s: expected the name of a user of this host",
                         name ? name : "root");

        return user;
}

/* --- options --- */

/* Returns the options on the command line. --server is common to all commands, so it is parsed apart. */
static struct job_options get_typed_options(const struct tool *tool)
{
        struct job_options options = *(const struct job_options *)tool->options;

        options.servers = tool->servers;
        return options;
}

/* The service does not inherit this environment, so it gets $DLOCK_SERVER as an option. */
static struct job_options get_service_options(const struct tool *tool)
{
        struct job_options options = get_typed_options(tool);

        if (!options.servers)
                options.servers = getenv("DLOCK_SERVER");
        return options;
}

/* Advice that repeats the command has the options of the job, and also those that concern only this call. */
static const char *format_options_for_advice(const struct tool *tool, const struct job_options *options)
{
        const char *timeout = tool->timeout_ms < SUSPICIOUS_TIMEOUT_MS ? retype_options_named("timeout") : "";

        return phrase("%s%s%s%s%s", job_format_options(options, words_quote), retype_options_named("print"),
                      retype_options_named("json"), retype_options_named("client"), timeout);
}

/* --- the job --- */

/* Collects what the checks of the job's command must know. */
static struct typed_command describe_command(const struct tool *tool, const struct operands *operands)
{
        const struct job_options options = get_typed_options(tool);
        const struct passwd *user = require_user(options.user);
        struct job_variables variables = { 0 };

        /* These files may set the job's PATH and SHELL. The second overrides the first. */
        variables_read_and_warn(VARIABLES_OF_HOST, &variables);
        variables_read_and_warn(variables_admin_path(operands->name), &variables);

        const bool has_home = access(user->pw_dir, F_OK) == 0;

        return (struct typed_command){
                .words = operands->command_words,
                .user = user,
                .directory = has_home ? user->pw_dir : "/",
                .variables = variables,
                .job_name = operands->name,
                .schedule = operands->schedule.text,
                .options = format_options_for_advice(tool, &options),
        };
}

static struct new_job compose_job(const struct tool *tool, const struct operands *operands,
                                  const struct typed_command *typed, const struct job_command *command)
{
        /* These two are copied out of libc's buffer for users. */
        const char *user = phrase("%s", typed->user->pw_name);
        const char *directory = phrase("%s", typed->directory);

        const struct job_setup setup = {
                .name = operands->name,
                .user = user,
                .calendar = operands->schedule,
                .options = get_service_options(tool),
                .exec_words = job_command_format(command, exec_words_quote),
        };
        const struct new_job job = {
                .setup = setup,
                .timer_text = unit_text_compose_timer(&setup),
                .service_text = unit_text_compose_service(&setup),
                .command_text = job_command_format(command, words_quote),
                .directory = directory,
        };

        if (!job.service_text)
                tool_die(EXIT_USAGE, JOB_COMMAND_TOO_LONG);

        return job;
}

struct new_job new_job_from_command_line(const struct tool *tool, char **operands)
{
        const struct job_options *options = tool->options;
        const struct operands parsed = parse_operands(options, operands);

        if (!options->print)
                require_root_and_systemd();
        refuse_shared_variables(parsed.name);
        refuse_job_from_file(parsed.name);

        const struct typed_command typed = describe_command(tool, &parsed);
        const struct job_command command = typed_command_resolve(&typed);

        if (tool->timeout_ms >= SUSPICIOUS_TIMEOUT_MS)
                typed_command_warn_of_timeout(&typed, &command, tool->timeout_ms);

        /* Only the checks above need the working directory. It may be on a disk that a service must unmount. */
        tool_leave_directory();

        const struct new_job job = compose_job(tool, &parsed, &typed, &command);

        if (!variables_owner_check_job(&job.setup))
                tool_die(EXIT_USAGE, "nothing was changed");
        return job;
}

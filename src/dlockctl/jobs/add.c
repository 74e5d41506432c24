/* add.c - dlockctl job add: declares the job, and writes its timer and its service.
 *
 * The declaration comes first, because the new timer fires at once, and that start must find nothing to do. */
#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/name.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/text.h"
#include "dlockctl/cluster/join.h"
#include "dlockctl/cluster/units.h"
#include "dlockctl/service/service.h"
#include "command.h"
#include "hosts.h"
#include "schedule.h"

/* The scripts that purge and uninstall dlock know the files by this line. */
#define HEAD "# Written by \"dlockctl job add\". \"dlockctl job remove\" deletes this file.\n"
#define TEXT_BYTES 32768
#define DUE_TIMES_SHOWN 3
/* From this time on, --timeout was probably meant for the command. */
#define TIMEOUT_OF_RUN_MS 30000

struct addition {
        const char *name;
        const struct job_units *units;
        const struct schedule *schedule;
        struct job_command command;
        char timer[TEXT_BYTES], service[TEXT_BYTES];
        bool has_timer, has_service; /* this host has these texts already */
        bool had_units, has_changed;
        struct job job; /* all zero with --print */
};

/* --- the units --- */

/* As systemd.syntax(7) says. The prefix ":" of the command line keeps each "$" as it is. */
static void add_word(char *text, const char *word)
{
        bool is_clean = name_is_clean_utf8(word, strlen(word));

        text_add(text, TEXT_BYTES, " \"");
        for (; *word; word++) {
                unsigned char letter = (unsigned char)*word;

                if (letter == '%')
                        text_add(text, TEXT_BYTES, "%%%%");
                else if (letter == '"' || letter == '\\')
                        text_add(text, TEXT_BYTES, "\\%c", letter);
                else
                        text_add(text, TEXT_BYTES, is_clean || (letter >= ' ' && letter <= '~') ? "%c" : "\\x%02x",
                                 letter);
        }
        text_add(text, TEXT_BYTES, "\"");
}

static void add_program(char text[TEXT_BYTES], const char *path)
{
        for (; *path; path++)
                if (*path == ' ')
                        text_add(text, TEXT_BYTES, "\\x20");
                else
                        text_add(text, TEXT_BYTES, "%c", *path);
}

static void compose_timer(const struct addition *addition, char *text)
{
        uint64_t minutes = calendar_utc_minutes(&addition->schedule->calendar, (int64_t)(clock_wall_ms() / 1000));
        const char *before = "*:";

        text_add(text, TEXT_BYTES,
                 HEAD
                 "[Unit]\nDescription=Asks whether a dlock job is due: %s\n"
                 "Documentation=man:dlock-jobs(7)\n\n[Timer]\nOnCalendar=",
                 addition->schedule->calendar.text);
        for (int minute = 0; minute < 60; minute++)
                if (minutes >> minute & 1) {
                        text_add(text, TEXT_BYTES, "%s%02d", before, minute);
                        before = ",";
                }
        text_add(text, TEXT_BYTES, " UTC\nOnBootSec=1min\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n");
}

/* The condition keeps the service quiet after "apt remove". The prefix "-" keeps a failed job from blocking
 * dlock-reboot. */
static void compose_service(const struct tool *tool, struct addition *addition, const char *self)
{
        const struct job_options *options = tool->options;
        const char *servers = tool->servers ? tool->servers : getenv("DLOCK_SERVER");
        char *text = addition->service;

        text_add(text, TEXT_BYTES,
                 HEAD
                 "[Unit]\nDescription=dlock job, if it is due\nDocumentation=man:dlock-jobs(7)\n"
                 "Wants=dlock-nodes.target\nAfter=network.target dlock-nodes.target\nConditionFileIsExecutable=%s\n"
                 "StartLimitIntervalSec=0\n\n"
                 "[Service]\nType=exec\nUser=%s\nWorkingDirectory=-~\nDelegate=yes\nExecStart=-:",
                 self, addition->command.user->pw_name);
        add_program(text, self);
        text_add(text, TEXT_BYTES, " run --at");
        add_word(text, addition->schedule->calendar.text);
        if (servers && *servers)
                add_word(text_add(text, TEXT_BYTES, " --server"), servers);
        if (options->ttl_ms != 0)
                text_add(text, TEXT_BYTES, " --ttl %s", times_write_ttl(options->ttl_ms, (char[TIMES_TTL_BYTES]){ 0 }));
        if (options->late_after_ms != 0)
                text_add(text, TEXT_BYTES, " --late-after %" PRIu64 "s", options->late_after_ms / 1000);
        text_add(text, TEXT_BYTES, "%s%s%s", options->until_success ? " --until-success" : "",
                 options->exact_name ? " --exact-name" : "", *addition->name == '-' ? " --" : "");
        add_word(text, addition->name);
        add_word(text_add(text, TEXT_BYTES, " --"), addition->command.program);
        for (const char *const *word = addition->command.arguments; *word; word++)
                add_word(text, *word);
        text_add(text, TEXT_BYTES, "\n");
        /* systemd sets no HOME for this user, so the job could get that of root. */
        if (strcmp(addition->command.user->pw_dir, "/nonexistent") == 0)
                text_add(text, TEXT_BYTES, "Environment=HOME=/nonexistent\n");
}

static int compose_units(const struct tool *tool, struct addition *addition)
{
        _cleanup_free_ char *self = realpath("/proc/self/exe", NULL);

        if (!self || strpbrk(self, "\t\n\"'\\%"))
                return tool_fail(EXIT_USAGE,
                                 "a unit cannot name this dlockctl: expected a path without quotes, \\ and %%");
        compose_timer(addition, addition->timer);
        compose_service(tool, addition, self);
        if (strlen(addition->service) == TEXT_BYTES - 1)
                return tool_fail(EXIT_USAGE, "the command is too long: put it into a script");
        return EXIT_YES;
}

static bool has_text(const char *unit, const char *text)
{
        char path[PATH_MAX], found[TEXT_BYTES];
        _cleanup_fclose_ FILE *file = fopen(job_unit_path(unit, path), "re");

        return file && fread(found, 1, sizeof(found), file) == strlen(text) && memcmp(found, text, strlen(text)) == 0;
}

/* file_replace keeps the mode of the old file, so that file becomes private first. */
static int write_unit(const char *unit, const char *text, bool is_private)
{
        char path[PATH_MAX];
        int r = 0;

        if (is_private && chmod(job_unit_path(unit, path), 0600) < 0 && errno != ENOENT)
                r = -errno;
        if (r == 0 && !has_text(unit, text))
                r = file_replace(SERVICES_UNITS, unit, text, strlen(text), is_private ? 0600 : 0644);
        return r < 0 ? tool_fail(EXIT_USAGE, "cannot write " SERVICES_UNITS "/%s: %s", unit, strerror(-r)) : EXIT_YES;
}

static int install_units(struct addition *addition)
{
        const struct job_units *units = addition->units;
        int code = write_unit(units->service, addition->service, job_command_sets_variable(&addition->command));

        if (!addition->has_timer || !addition->has_service || !systemctl_is(units->timer, "active"))
                addition->has_changed = true;
        if (code == EXIT_YES)
                code = write_unit(units->timer, addition->timer, false);
        /* This also reloads the units. */
        if (code == EXIT_YES)
                code = SYSTEMCTL("enable", "--now", units->timer);
        setup_sync();
        return code;
}

/* --- the cluster --- */

/* True: this host keeps its schedule, and another host has given the job a different one. A declaration would count
 * the due times up to now as done. So hosts that repeat theirs in turn would put off each run and each alarm. */
static bool leaves_schedule(struct dlock *dlock, const struct addition *addition)
{
        const struct job *job = &addition->job;
        char name[LIMIT_HOST_BYTES + 1];
        const struct job_host *own = job_hosts_find(job, hosts_own_name(dlock, job, name));
        bool is_repeat = addition->has_timer ||
                         (own && own->has_timer && calendar_same_schedule(own->schedule, addition->command.schedule));

        if (!is_repeat || !*job->schedule || job->removed ||
            calendar_same_schedule(job->schedule, addition->command.schedule))
                return false;
        for (size_t i = 0; i < job->host_count; i++)
                if (&job->hosts[i] != own && calendar_same_schedule(job->hosts[i].schedule, job->schedule))
                        return true;
        /* The other host is gone, or is too old to record itself. */
        return job->host_count == 0 || job->age_ms >= job->due.next_age_ms;
}

static int declare_job(struct tool *tool, struct addition *addition)
{
        const struct job *job = &addition->job;
        struct dlock_answer answer;
        struct due_start start;
        struct dlock_due due;
        int code = tool_open(tool);

        if (code)
                return code;
        if (jobs_ask(tool->dlock, addition->name, true, jobs_copy, &addition->job, &answer) < 0)
                return tool_call_failed(tool);
        code = job_outcome(tool, addition->name, &answer);
        if (code > EXIT_NO)
                return code;
        if (leaves_schedule(tool->dlock, addition))
                return EXIT_YES;
        if (!schedule_find_start(addition->schedule, &start))
                return tool_fail(EXIT_USAGE, "no due time is near this host's clock");
        due = schedule_describe(addition->schedule, DLOCK_DUE_ADD, &start);
        /* The nodes compare texts. So "0 0 * * *" is sent as "@daily" if the job has that, and then moves nothing. */
        if (calendar_same_schedule(job->schedule, due.schedule))
                due.schedule = job->schedule;
        addition->has_changed = due.schedule != job->schedule || job->removed || job->grace_ms != due.grace_ms;
        /* Another host has removed the job. It keeps its runs and its due times. */
        if (job->removed && due.schedule == job->schedule && addition->has_service)
                due.kind = DLOCK_DUE_REVIVE;
        due.due_wall_ms = start.now_wall_ms;
        due.uid = addition->command.user->pw_uid;
        if (dlock_ask(tool->dlock,
                      &(struct dlock_request){ .operation = DLOCK_OP_DUE, .lock = addition->name, .due = &due },
                      &answer) < 0)
                return tool_call_failed(tool);
        return job_outcome(tool, addition->name, &answer);
}

/* --- for people --- */

/* On standard error, because the shell may have taken a pipe of the command for one of dlockctl. */
static void print_summary(const struct addition *addition)
{
        const struct job_command *command = &addition->command;
        char words[JOB_COMMAND_SHOWN_BYTES], hosts[JOB_HOSTS_TEXT_SIZE];
        const char *verb = addition->had_units ? "was changed" : "was added";

        (void)job_hosts_list(&addition->job, false, hosts);
        (void)tool_fail(0, "%s %s. It runs as %s in %s, on %s%s: %s", addition->name,
                        addition->has_changed ? verb : "is unchanged", command->user->pw_name, command->directory,
                        addition->job.host_count > 1 ? "one of " : "", *hosts ? hosts : "one of its hosts",
                        job_command_format(command, words));
}

static void print_addition(const struct tool *tool, const struct addition *addition)
{
        const struct job_options *options = tool->options;
        struct json_object *object = job_new_json(addition->name, addition->units), *times = json_object_new_array();
        int64_t due_s = (int64_t)(clock_wall_ms() / 1000);
        const char *done =
                addition->has_changed ? "Wrote these files, and started the timer." : "These files are unchanged.";
        char next[256] = "", when[48];

        for (int i = 0; i < DUE_TIMES_SHOWN; i++) {
                due_s = calendar_next(&addition->schedule->calendar, due_s);
                (void)json_object_array_add(times, json_object_new_int64(1000 * due_s));
                text_add(next, sizeof(next), "  %s\n", calendar_format(&addition->schedule->calendar, due_s, when));
        }
        json_object_object_add(object, "schedule", json_object_new_string(addition->schedule->calendar.text));
        json_object_object_add(object, "next_wall_ms", times);
        json_object_object_add(object, "changed", json_object_new_boolean(addition->has_changed));
        json_object_object_add(object, "paused", json_object_new_boolean(addition->job.due.is_paused));
        if (tool->json) {
                tool_put_json(object);
                return;
        }
        (void)json_object_put(object);
        if (!options->print && isatty(STDOUT_FILENO)) {
                (void)printf("The next due times are:\n%s", next);
                return;
        }
        (void)printf("# " SERVICES_UNITS "/%s\n%s\n# " SERVICES_UNITS "/%s\n%s\n%s The next due times are:\n%s",
                     addition->units->timer, addition->timer, addition->units->service, addition->service,
                     options->print ? "Nothing was written." : done, next);
}

/* For the next run. */
static void tell_times(const struct job_options *options, const struct calendar *calendar)
{
        const struct terms terms = { .ttl_ms = options->ttl_ms, .lock_delay_ms = -1, .kill_after_ms = -1 };
        int64_t due_s = calendar_next(calendar, (int64_t)(clock_wall_ms() / 1000));
        struct lease_times times;

        (void)lease_plan_times(&terms, false, &times);
        if (options->ttl_ms == 0 && !options->until_success)
                times_lengthen_for_job(&times, 1000 * (uint64_t)(calendar_next(calendar, due_s) - due_s),
                                       options->late_after_ms);
        times_tell(&times, "a run");
}

static bool has_alarm(void)
{
        char pattern[PATH_MAX] = "";
        glob_t found = { 0 };
        int r = glob(text_add(pattern, sizeof(pattern), "%s/alarm.d/*", join_config_directory()), 0, NULL, &found);

        globfree(&found);
        return r == 0 && systemctl_is("dlock-alarm.timer", "active");
}

/* systemd takes the name of this file for a pattern, and so drops its backslashes. */
static void warn_of_variable(const struct job_units *units)
{
        char path[PATH_MAX] = "/etc/default/";

        for (const char *letter = units->service; letter < strrchr(units->service, '.'); letter++)
                if (*letter != '\\')
                        text_add(path, sizeof(path), "%c", *letter);
        (void)tool_fail(0,
                        "every user can see this command with systemctl; put a secret variable into %s, with mode 600",
                        path);
}

/* After ">>file 2>&1", only standard input still leads to the person. */
static void warn_of_redirection(void)
{
        static const char text[] =
                "warning: your shell has taken a | or > for this dlockctl, and may have overwritten a file. If that pipe or redirection belongs to the job, repeat job add with the whole line in quotes";
        struct stat output;

        if (isatty(STDOUT_FILENO))
                return;
        if (isatty(STDERR_FILENO))
                (void)tool_fail(0, "%s", text);
        else if (isatty(STDIN_FILENO) && fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode))
                (void)dprintf(STDIN_FILENO, "dlockctl: %s\n", text);
}

static void print_warnings(const struct tool *tool, const struct addition *addition)
{
        char quoted[JOBS_QUOTED_SIZE], hosts[JOB_HOSTS_TEXT_SIZE];

        if (!tool->json)
                warn_of_redirection();
        if (job_command_sets_variable(&addition->command))
                warn_of_variable(addition->units);
        if (addition->job.due.is_paused)
                (void)tool_fail(0, "%s stays paused; to end the pause: dlockctl job resume %s", addition->name,
                                jobs_quote(addition->name, quoted));
        if (job_hosts_differ_since(&addition->job, &(bool){ false }) != 0)
                (void)tool_fail(0, "its hosts differ now, so change the others too: %s",
                                job_hosts_describe(&addition->job, hosts));
        units_warn_of_disabled();
        if (!has_alarm())
                (void)tool_fail(
                        0, "no alarm is set up on this host, so it tells nobody of a failure: dlockctl alarm add mail");
}

static int set_up(struct tool *tool, struct addition *addition)
{
        int code;

        addition->had_units = job_has_units(addition->name);
        addition->has_timer = has_text(addition->units->timer, addition->timer);
        addition->has_service = has_text(addition->units->service, addition->service);
        code = declare_job(tool, addition);
        if (code == EXIT_YES)
                code = install_units(addition);
        if (code)
                return code;
        if (jobs_look(tool->dlock, addition->name, &addition->job))
                hosts_record(tool->dlock, &addition->job, &addition->schedule->calendar);
        (void)jobs_look(tool->dlock, addition->name, &addition->job);
        print_summary(addition);
        return EXIT_YES;
}

int job_add(struct tool *tool, const char *name, const struct job_units *units, const struct schedule *schedule,
            char **command)
{
        const struct job_options *options = tool->options;
        struct addition addition = { .name = name,
                                     .units = units,
                                     .schedule = schedule,
                                     .command = {
                                             .name = name, .schedule = schedule->calendar.text, .typed = command } };
        int code;

        if (!options->print && !systemd_runs())
                return tool_fail(
                        EXIT_USAGE,
                        "cannot add a job: systemd does not run on this host; a crontab can use dlockctl run --at");
        addition.command.user = options->user ? getpwnam(options->user) : getpwuid(0);
        if (!addition.command.user)
                return tool_fail(EXIT_USAGE, "invalid --user %s: expected the name of a user of this host",
                                 options->user ? options->user : "root");
        code = job_command_prepare(&addition.command);
        if (code == EXIT_YES && tool->timeout_ms >= TIMEOUT_OF_RUN_MS)
                job_command_warn_of_timeout(&addition.command, tool->timeout_ms);
        if (code == EXIT_YES)
                code = compose_units(tool, &addition);
        if (code == EXIT_YES && !options->print)
                code = set_up(tool, &addition);
        if (code)
                return code;
        print_addition(tool, &addition);
        (void)fflush(stdout);
        if (!tool->json && (!options->print || options->ttl_ms != 0))
                tell_times(options, &schedule->calendar);
        if (!options->print)
                print_warnings(tool, &addition);
        return EXIT_YES;
}

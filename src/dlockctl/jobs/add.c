/* add.c - dlockctl job add: checks the command, declares the job, and writes its timer and its service.
 *
 * The declaration comes first, because the new timer fires at once, and that start must find nothing to do. */
#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/name.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/text.h"
#include "dlockctl/cluster/join.h"
#include "dlockctl/cluster/program.h"
#include "dlockctl/cluster/units.h"
#include "dlockctl/lease/spawn.h"
#include "dlockctl/run/run.h"
#include "dlockctl/service/service.h"
#include "schedule.h"

/* The scripts that purge and uninstall dlock know the files by this line. */
#define HEAD "# Written by \"dlockctl job add\". \"dlockctl job remove\" deletes this file.\n"
#define TEXT_BYTES 32768
#define DUE_TIMES_SHOWN 3

struct addition {
        const char *name;
        const struct job_units *units;
        const struct schedule *schedule;
        char **command;
        char program[PATH_MAX]; /* absolute, because the service has another PATH and directory */
        const struct passwd *user;
        char timer[TEXT_BYTES], service[TEXT_BYTES];
};

/* --- the command --- */

static bool user_may_run(const struct addition *addition)
{
        char uid[32], gid[32];
        const char *words[] = { "setpriv", uid, gid, "--init-groups", "test", "-x", addition->program, NULL };

        if (geteuid() != 0 || addition->user->pw_uid == 0)
                return true;
        (void)snprintf(uid, sizeof(uid), "--reuid=%u", addition->user->pw_uid);
        (void)snprintf(gid, sizeof(gid), "--regid=%u", addition->user->pw_gid);
        return program_run((char *const *)words, NULL, NULL, 0) == 0;
}

static int check_program(struct addition *addition)
{
        const char *typed = addition->command[0];
        char found[PATH_MAX], directory[PATH_MAX] = "";
        int r = spawn_look_up(typed, found);

        if (r == 0 && *found != '/' && !getcwd(directory, sizeof(directory)))
                r = -errno;
        if (r < 0)
                return run_refuse_command(typed, -r);
        text_add(addition->program, PATH_MAX, "%s%s%s", directory, *directory ? "/" : "",
                 strncmp(found, "./", 2) == 0 ? found + 2 : found);
        if (!user_may_run(addition))
                return tool_fail(RUN_EXIT_NOT_RUN, "%s cannot be run by the user %s", addition->program,
                                 addition->user->pw_name);
        return run_check_interpreter(addition->program);
}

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
                 self, addition->user->pw_name);
        add_program(text, self);
        text_add(text, TEXT_BYTES, " run --at");
        add_word(text, addition->schedule->calendar.text);
        if (servers && *servers)
                add_word(text_add(text, TEXT_BYTES, " --server"), servers);
        if (options->late_after_ms != 0)
                text_add(text, TEXT_BYTES, " --late-after %" PRIu64 "s", options->late_after_ms / 1000);
        text_add(text, TEXT_BYTES, "%s%s%s", options->until_success ? " --until-success" : "",
                 options->exact_name ? " --exact-name" : "", *addition->name == '-' ? " --" : "");
        add_word(text, addition->name);
        add_word(text_add(text, TEXT_BYTES, " --"), addition->program);
        for (char **word = addition->command + 1; *word; word++)
                add_word(text, *word);
        text_add(text, TEXT_BYTES, "\n");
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

static int write_unit(const char *unit, const char *text)
{
        int r = file_replace(SERVICES_UNITS, unit, text, strlen(text), 0644);

        return r < 0 ? tool_fail(EXIT_USAGE, "cannot write " SERVICES_UNITS "/%s: %s", unit, strerror(-r)) : EXIT_YES;
}

static int install_units(const struct addition *addition)
{
        int code = write_unit(addition->units->service, addition->service);

        if (code == EXIT_YES)
                code = write_unit(addition->units->timer, addition->timer);
        /* This also reloads the units. */
        if (code == EXIT_YES)
                code = SYSTEMCTL("enable", "--now", addition->units->timer);
        setup_sync();
        return code;
}

/* --- the cluster, and people --- */

/* The nodes compare texts. So "0 0 * * *" is sent as "@daily" if the job has that, and then moves nothing. */
static void adopt_spelling(const struct job *job, void *context)
{
        struct calendar *own = context, other;
        char problem[CALENDAR_PROBLEM_BYTES];

        if (calendar_parse(job->schedule, &other, problem) &&
            memcmp(own->values, other.values, sizeof(own->values)) == 0 &&
            memcmp(own->has_star, other.has_star, sizeof(own->has_star)) == 0)
                memcpy(own->text, other.text, sizeof(own->text));
}

static int declare_job(struct tool *tool, const struct addition *addition)
{
        struct calendar spelled = addition->schedule->calendar;
        struct dlock_answer answer;
        struct due_start start;
        struct dlock_due due;
        int code = tool_open(tool);

        if (code)
                return code;
        (void)jobs_ask(tool->dlock, addition->name, true, adopt_spelling, &spelled, &answer);
        if (!schedule_find_start(addition->schedule, &start))
                return tool_fail(EXIT_USAGE, "no due time is near this host's clock");
        due = schedule_describe(addition->schedule, DLOCK_DUE_ADD, &start);
        due.schedule = spelled.text;
        due.due_wall_ms = start.now_wall_ms;
        due.uid = addition->user->pw_uid;
        if (dlock_ask(tool->dlock,
                      &(struct dlock_request){ .operation = DLOCK_OP_DUE, .lock = addition->name, .due = &due },
                      &answer) < 0)
                return tool_call_failed(tool);
        return job_outcome(tool, addition->name, &answer);
}

static void print_addition(const struct tool *tool, const struct addition *addition)
{
        const struct job_options *options = tool->options;
        struct json_object *object = job_new_json(addition->name, addition->units), *times = json_object_new_array();
        int64_t due_s = (int64_t)(clock_wall_ms() / 1000);
        char next[256] = "", when[48];

        for (int i = 0; i < DUE_TIMES_SHOWN; i++) {
                due_s = calendar_next(&addition->schedule->calendar, due_s);
                (void)json_object_array_add(times, json_object_new_int64(1000 * due_s));
                text_add(next, sizeof(next), "  %s\n", calendar_format(&addition->schedule->calendar, due_s, when));
        }
        json_object_object_add(object, "schedule", json_object_new_string(addition->schedule->calendar.text));
        json_object_object_add(object, "next_wall_ms", times);
        if (tool->json) {
                tool_put_json(object);
                return;
        }
        (void)json_object_put(object);
        (void)printf("# " SERVICES_UNITS "/%s\n%s\n# " SERVICES_UNITS "/%s\n%s\n%s The next due times are:\n%s",
                     addition->units->timer, addition->timer, addition->units->service, addition->service,
                     options->print ? "Nothing was written." : "Wrote these files, and started the timer.", next);
}

static bool has_alarm(void)
{
        char pattern[PATH_MAX] = "";
        glob_t found = { 0 };
        int r = glob(text_add(pattern, sizeof(pattern), "%s/alarm.d/*", join_config_directory()), 0, NULL, &found);

        globfree(&found);
        return r == 0 && systemctl_is("dlock-alarm.timer", "active");
}

int job_add(struct tool *tool, const char *name, const struct job_units *units, const struct schedule *schedule,
            char **command)
{
        const struct job_options *options = tool->options;
        struct addition addition = { .name = name, .units = units, .schedule = schedule, .command = command };
        int code;

        if (!options->print && !systemd_runs())
                return tool_fail(
                        EXIT_USAGE,
                        "cannot add a job: systemd does not run on this host; a crontab can use dlockctl run --at");
        addition.user = options->user ? getpwnam(options->user) : getpwuid(0);
        if (!addition.user)
                return tool_fail(EXIT_USAGE, "invalid --user %s: expected the name of a user of this host",
                                 options->user ? options->user : "root");
        code = check_program(&addition);
        if (code == EXIT_YES)
                code = compose_units(tool, &addition);
        if (code == EXIT_YES && !options->print)
                code = declare_job(tool, &addition);
        if (code == EXIT_YES && !options->print)
                code = install_units(&addition);
        if (code)
                return code;
        print_addition(tool, &addition);
        if (!options->print)
                units_warn_of_disabled();
        if (!options->print && fflush(stdout) == 0 && !has_alarm())
                (void)tool_fail(
                        0, "no alarm is set up on this host, so it tells nobody of a failure: dlockctl alarm add mail");
        return EXIT_YES;
}

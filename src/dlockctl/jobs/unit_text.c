/* unit_text.c - composes the units of a job, and parses its service.
 *
 * The timer only starts the service. "dlockctl run --at" in the service then decides whether the job is due. So nearly
 * all of the job is in one line:
 *
 *   ExecStart=-/usr/bin/dlockctl run --at "30 2 * * *" --standby "backup" -- $DLOCK_COMMAND
 *                                         schedule     options   name        command (command_file.h)
 *
 * format_run_arguments() writes those parts, and parse_run_arguments() reads them. Change the two together.
 * exec_words.c does the quoting. In a service that upgrade.c could not convert, the words of the command end the line.
 */
#include "unit_text.h"

#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/text.h"
#include "command_file.h"
#include "env_file.h"
#include "exec_words.h"
#include "report/job_tables.h"
#include "unit_file.h"
#include "variables.h"

#define RUN_AT " run --at "
#define TABLE_OPTION "--table-job="
#define LOAD_VARIABLES "LoadCredential=" JOB_UNIT_TABLE_VARIABLES ":"
/* The script that upgrades the package adds this line to older units, at the same place. */
#define VARIABLES_LINE "EnvironmentFile=" SERVICES_UNITS "/%N.env\n"
#define COMMAND_WORD "$" JOB_UNIT_COMMAND
#define SHELL_LINE "Environment=SHELL=" CRONTAB_SHELL "\n"

static const char *get_header(const struct job_setup *setup)
{
        return setup->is_applied ? UNIT_FILE_APPLY_HEADER : UNIT_FILE_ADD_HEADER;
}

/* --- the timer --- */

/* Returns a value for OnCalendar= such as "*:00,30": in every hour, each minute at which the job can be due. So systemd
 * need not know the schedule or its time zone, and a missed run is made up within an hour. */
static const char *format_timer_minutes(const struct calendar *schedule)
{
        const int64_t now_s = (int64_t)(clock_wall_ms() / 1000);
        const uint64_t minute_bits = calendar_utc_minutes(schedule, now_s);
        const char *separator = "*:";
        char *text = "";

        for (int minute = 0; minute < 60; minute++) {
                if (minute_bits & (UINT64_C(1) << minute)) {
                        phrase_add(&text, "%s%02d", separator, minute);
                        separator = ",";
                }
        }

        return text;
}

const char *unit_text_compose_timer(const struct job_setup *setup)
{
        return phrase(
                "%s"
                "[Unit]\n"
                "Description=Asks whether a dlock job is due: %s\n"
                "Documentation=man:dlock-jobs(7)\n"
                "\n"
                "[Timer]\n"
                "OnCalendar=%s UTC\n"
                "OnBootSec=1min\n"
                "AccuracySec=1s\n"
                "\n"
                "[Install]\n"
                "WantedBy=timers.target\n",
                get_header(setup), setup->calendar.text, format_timer_minutes(&setup->calendar));
}

/* --- the arguments of "run --at" --- */

static const char *format_run_arguments(const struct job_setup *setup)
{
        char *text = phrase("%s", exec_words_quote(setup->calendar.text));

        if (setup->table)
                phrase_add(&text, " " TABLE_OPTION "%" PRIu32, job_hash_command(setup));
        phrase_add(&text, "%s", job_format_options(&setup->options, exec_words_quote));
        if (setup->name[0] == '-')
                phrase_add(&text, " --"); /* or else the name would be taken for an option */
        phrase_add(&text, " %s", exec_words_quote(setup->name));

        return text;
}

static const char *replace_all(const char *text, const char *old, const char *replacement)
{
        char *result = "";

        for (const char *at = strstr(text, old); at; at = strstr(text, old)) {
                phrase_add(&result, "%.*s%s", (int)(at - text), text, replacement);
                text = at + strlen(old);
        }

        return phrase("%s%s", result, text);
}

/* Sets the schedule, the options, the name and the command in *setup. Returns false if the text is malformed. */
static bool parse_run_arguments(const char *text, struct job_setup *setup)
{
        const char *schedule = exec_words_take(&text);
        if (!calendar_parse(schedule, &setup->calendar, NULL))
                return false;

        const bool is_in_table = text_after(text, TABLE_OPTION) != NULL;
        if (is_in_table)
                setup->table_hash = (uint32_t)strtoul(exec_words_take(&text) + strlen(TABLE_OPTION), NULL, 10);

        const char *problem = job_read_options(&text, exec_words_take, &setup->options);
        if (problem)
                return false;

        setup->name = exec_words_take(&text);
        if (is_in_table)
                setup->table = job_table_name(setup->name);
        setup->exec_words = text_after(text, "-- ");
        return setup->exec_words != NULL;
}

/* --- writing the service --- */

static const char *require_own_path(void)
{
        _cleanup_free_ char *path = realpath("/proc/self/exe", NULL);

        if (!path || strpbrk(path, "\t\n\"'\\%"))
                tool_die(EXIT_USAGE, "a unit cannot name this dlockctl: expected a path without quotes, \\ and %%");

        return phrase("%s", path);
}

static bool has_nonexistent_home(const char *user_name)
{
        const struct passwd *user = getpwnam(user_name);

        return user && strcmp(user->pw_dir, "/nonexistent") == 0;
}

/* The administrator's variables win over those of the table, so the job's process needs both files. With
 * SetCredential=, the second one may be missing. */
static const char *format_credentials(const struct job_setup *setup)
{
        char *text = phrase(LOAD_VARIABLES "%s\n", env_file_path_of(setup));

        phrase_add(&text, "LoadCredential=" JOB_UNIT_ADMIN_VARIABLES ":%s\n", variables_admin_path(setup->name));
        phrase_add(&text, "SetCredential=" JOB_UNIT_ADMIN_VARIABLES ":none\n");
        return text;
}

/* With "-", systemd ignores a failure of the job: a failed unit would keep dlock-reboot from rebooting. Without its
 * command file, it starts nothing. */
const char *unit_text_format_start(const struct job_setup *setup, const char *call)
{
        return phrase("EnvironmentFile=%s\nExecStart=-%s -- " COMMAND_WORD "\n", command_file_path(setup),
                      replace_all(call, "$", "$$"));
}

const char *unit_text_compose_service(const struct job_setup *setup)
{
        const char *dlockctl = require_own_path();
        const char *home = crontab_get(&setup->variables, "HOME") ?: "~";
        /* A table must not choose the directory of an administrator's ExecStartPre=+, which runs as root. */
        const char *directory = setup->table ? "~" : home;
        char *text = phrase("%s", get_header(setup));

        /* The unit outlives "apt remove", so its condition skips it if dlockctl is gone. */
        phrase_add(&text,
                   "[Unit]\n"
                   "Description=dlock job, if it is due\n"
                   "Documentation=man:dlock-jobs(7)\n"
                   "Wants=dlock-nodes.target\n"
                   "After=network.target dlock-nodes.target\n"
                   "ConditionFileIsExecutable=%s\n"
                   "StartLimitIntervalSec=0\n"
                   "\n",
                   dlockctl);
        phrase_add(&text,
                   "[Service]\n"
                   "Type=exec\n"
                   "User=%s\n"
                   "WorkingDirectory=-%s\n"
                   "Delegate=yes\n",
                   setup->user, directory);
        if (setup->table && setup->variables.count > 0)
                phrase_add(&text, "%s", format_credentials(setup));
        /* etc/job.conf names this file with "-", which makes systemd ignore any failure to read it (ADD-ONS.md L29). */
        if (!setup->table && setup->variables.count > 0)
                phrase_add(&text, "%s", VARIABLES_LINE);

        const char *call = phrase("%s" RUN_AT "%s", replace_all(dlockctl, " ", "\\x20"), format_run_arguments(setup));
        phrase_add(&text, "%s", unit_text_format_start(setup, call));

        if (setup->sets_shell)
                phrase_add(&text, SHELL_LINE);

        /* systemd sets no HOME for such a user, so the job could get that of root. */
        if (has_nonexistent_home(setup->user))
                phrase_add(&text, "Environment=HOME=/nonexistent\n");

        if (strlen(setup->exec_words) >= JOB_COMMAND_BYTES)
                return NULL;

        return text;
}

/* --- reading the service --- */

/* The lines of a service that say something about its job. */
struct service_lines {
        bool has_apply_header;
        bool has_shell_line;
        bool loads_variables;
        const char *user;
        const char *command_file;  /* NULL if there is none */
        const char *run_arguments; /* the text after RUN_AT; NULL if there is none */
};

/* Only the second text has its newline. */
static bool is_line(const char *line, const char *expected)
{
        const char *rest = text_after(expected, line);

        return rest && strcmp(rest, "\n") == 0;
}

static struct service_lines parse_service_lines(char *text)
{
        struct service_lines found = { .user = "root" };

        while (text) {
                const char *line = strsep(&text, "\n");
                const char *user = text_after(line, "User=");
                const char *file = text_after(line, "EnvironmentFile=");
                const char *run_at = strstr(line, RUN_AT);

                if (is_line(line, UNIT_FILE_APPLY_HEADER))
                        found.has_apply_header = true;
                else if (is_line(line, SHELL_LINE))
                        found.has_shell_line = true;
                else if (text_after(line, LOAD_VARIABLES) || is_line(line, VARIABLES_LINE))
                        found.loads_variables = true;
                else if (file && strstr(file, COMMAND_FILE_MARK))
                        found.command_file = phrase("%s", file);
                else if (user)
                        found.user = phrase("%s", user);
                else if (text_after(line, "ExecStart=-:") && run_at)
                        found.run_arguments = phrase("%s", run_at + strlen(RUN_AT));
                else if (text_after(line, "ExecStart=") && run_at)
                        found.run_arguments = replace_all(run_at + strlen(RUN_AT), "$$", "$");
        }

        return found;
}

bool unit_text_parse_service(char *text, struct job_setup *ret_setup, struct service_needs *ret_needs)
{
        const struct service_lines lines = parse_service_lines(text);

        *ret_setup = (struct job_setup){
                .user = lines.user,
                .is_applied = lines.has_apply_header,
                .sets_shell = lines.has_shell_line,
        };
        if (!lines.run_arguments || !parse_run_arguments(lines.run_arguments, ret_setup))
                return false;

        *ret_needs = (struct service_needs){ .has_variables = lines.loads_variables };
        if (lines.command_file && strcmp(ret_setup->exec_words, COMMAND_WORD) == 0) {
                ret_needs->command_file = lines.command_file;
                ret_setup->has_command_file = true;
                ret_setup->exec_words = "";
        }
        return true;
}

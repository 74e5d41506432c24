/* units.c - writes the units of a job, and reads them back.
 *
 * The timer only starts the service. "dlockctl run --at" in the service then decides whether the job is due. So one
 * line has the schedule, the options, the name and the command (exec_words):
 *
 *   ExecStart=-:/usr/bin/dlockctl run --at "30 2 * * *" --standby "backup" -- "/usr/bin/backup" "--full" */
#include "units.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/name.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/text.h"

/* The scripts that purge and uninstall dlock know the files by these lines. */
#define ADD_HEADER "# Written by \"dlockctl job add\". \"dlockctl job remove\" deletes this file.\n"
#define APPLY_HEADER "# Written by \"dlockctl job apply\", which also changes and deletes this file.\n"
#define SETS_SHELL "Environment=SHELL=" CRONTAB_SHELL "\n"
#define RUN_AT " run --at "

const char *units_env_path(const char *name)
{
        return phrase(SERVICES_UNITS "/%s.env", basename(variables_admin_path(name)));
}

/* --- writing --- */

/* Quotes a word for ExecStart=, by systemd.syntax(7). "$" needs no escape, because that line has the prefix ":". */
static const char *quote_word(const char *word)
{
        bool is_clean = name_is_clean_utf8(word, strlen(word));
        char *text = phrase("\"");

        for (; *word; word++) {
                unsigned char letter = (unsigned char)*word;

                if (letter == '%')
                        phrase_add(&text, "%%%%");
                else if (letter == '"' || letter == '\\')
                        phrase_add(&text, "\\%c", letter);
                else
                        phrase_add(&text, is_clean || (letter >= ' ' && letter <= '~') ? "%c" : "\\x%02x", letter);
        }
        return phrase_add(&text, "\"");
}

const char *units_compose_exec_words(const struct job_command *command)
{
        char *text = phrase("%s", quote_word(command->program));

        for (const char *const *word = command->arguments; *word; word++)
                phrase_join(&text, " ", quote_word(*word));
        return text;
}

/* The timer fires in every hour, at each minute at which the job can be due. So systemd need not know the schedule
 * or its time zone, and a missed run is made up within an hour. */
const char *units_compose_timer(const struct job_setup *setup)
{
        uint64_t minutes = calendar_utc_minutes(&setup->calendar, (int64_t)(clock_wall_ms() / 1000));
        char *list = "";

        for (int minute = 0; minute < 60; minute++)
                if (minutes >> minute & 1)
                        phrase_add(&list, "%s%02d", *list ? "," : "*:", minute);
        return phrase(
                "%s[Unit]\nDescription=Asks whether a dlock job is due: %s\nDocumentation=man:dlock-jobs(7)\n\n"
                "[Timer]\nOnCalendar=%s UTC\nOnBootSec=1min\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n",
                setup->is_applied ? APPLY_HEADER : ADD_HEADER, setup->calendar.text, list);
}

/* The unit outlives "apt remove", so its condition skips it if dlockctl is gone. The "-" of ExecStart= makes systemd
 * ignore a failure of the job, because a failed unit would block dlock-reboot. */
const char *units_compose_service(const struct job_setup *setup)
{
        _cleanup_free_ char *self = realpath("/proc/self/exe", NULL);
        const struct passwd *user = getpwnam(setup->user);

        if (!self || strpbrk(self, "\t\n\"'\\%"))
                tool_die(EXIT_USAGE, "a unit cannot name this dlockctl: expected a path without quotes, \\ and %%");
        char *text = phrase(
                "%s[Unit]\nDescription=dlock job, if it is due\nDocumentation=man:dlock-jobs(7)\n"
                "Wants=dlock-nodes.target\nAfter=network.target dlock-nodes.target\nConditionFileIsExecutable=%s\n"
                "StartLimitIntervalSec=0\n\n"
                "[Service]\nType=exec\nUser=%s\nWorkingDirectory=-%s\nDelegate=yes\nExecStart=-:",
                setup->is_applied ? APPLY_HEADER : ADD_HEADER, self, setup->user,
                crontab_get(&setup->variables, "HOME") ?: "~");
        for (const char *letter = self; *letter; letter++)
                phrase_add(&text, *letter == ' ' ? "\\x%02x" : "%c", *letter);
        phrase_add(&text, RUN_AT "%s", quote_word(setup->calendar.text));
        phrase_add(&text, "%s%s", job_format_options(&setup->options, quote_word), *setup->name == '-' ? " --" : "");
        phrase_add(&text, " %s -- %s\n", quote_word(setup->name), setup->exec_words);
        if (setup->sets_shell)
                phrase_add(&text, SETS_SHELL);
        /* systemd sets no HOME for this user, so the job could get that of root. */
        if (user && strcmp(user->pw_dir, "/nonexistent") == 0)
                phrase_add(&text, "Environment=HOME=/nonexistent\n");
        return strlen(text) < JOB_UNIT_TEXT_BYTES - 1 ? text : NULL;
}

/* As EnvironmentFile= reads them. */
const char *units_compose_variables(const struct job_setup *setup)
{
        char *text = phrase(APPLY_HEADER);

        for (size_t i = 0; i < setup->variables.count; i++) {
                const char *item = setup->variables.all[i], *value = strchr(item, '=') + 1;

                phrase_add(&text, "%.*s\"", (int)(value - item), item);
                for (; *value; value++)
                        phrase_add(&text, strchr("\"\\`$", *value) ? "\\%c" : "%c", *value);
                phrase_add(&text, "\"\n");
        }
        return setup->variables.count > 0 ? text : NULL;
}

bool units_have_text(const char *path, const char *text)
{
        return text ? file_has_text(path, text) : access(path, F_OK) < 0;
}

/* file_replace keeps the mode of the old file, so that file becomes private first. */
void units_write(const char *path, const char *text, bool is_private)
{
        int r = is_private && chmod(path, 0600) < 0 && errno != ENOENT ? -errno : 0;

        if (r == 0 && !text && unlink(path) < 0 && errno != ENOENT)
                r = -errno;
        if (r == 0 && text && !file_has_text(path, text))
                r = file_replace(SERVICES_UNITS, basename(path), text, strlen(text), is_private ? 0600 : 0644);
        if (r < 0)
                tool_die(EXIT_USAGE, "cannot %s %s: %s", text ? "write" : "delete", path, strerror(-r));
}

/* --- reading --- */

/* Undoes quote_word, and moves *text to the next word. */
static char *take_word(const char **text)
{
        const bool is_quoted = **text == '"';
        const char end = is_quoted ? '"' : ' ', *at = is_quoted ? *text + 1 : *text;
        /* The word is never longer than the text, so a copy of the text serves as its buffer. */
        char *word = phrase("%s", at), *to = word;

        while (*at && *at != end) {
                if (text_after(at, "\\x") && strnlen(at, 4) == 4) {
                        *to++ = (char)strtoul((char[]){ at[2], at[3], 0 }, NULL, 16);
                        at += 4;
                } else if (at[1] && (*at == '\\' || *at == '%')) {
                        *to++ = at[1];
                        at += 2;
                } else {
                        *to++ = *at++;
                }
        }
        *to = 0;
        if (*at)
                at++;
        *text = at + strspn(at, " ");
        return word;
}

const char *units_quote_for_shell(const char *exec_words)
{
        char *text = "";

        while (*exec_words)
                phrase_join(&text, " ", words_quote(take_word(&exec_words)));
        return text;
}

/* If the command is "SHELL -c LINE" with the job's shell, returns LINE. Otherwise NULL. */
static const char *find_shell_line(const struct job_setup *setup)
{
        const char *shell = crontab_get(&setup->variables, "SHELL") ?: CRONTAB_SHELL;
        const char *rest = text_after(setup->exec_words, phrase("%s \"-c\" ", quote_word(shell)));
        const char *line = rest ? take_word(&rest) : NULL;

        return line && !*rest ? line : NULL;
}

static void read_variables(struct job_setup *setup)
{
        _cleanup_fclose_ FILE *file = fopen(units_env_path(setup->name), "re");
        _cleanup_free_ char *line = NULL;
        size_t capacity = 0;

        while (file && getline(&line, &capacity, file) > 0) {
                const char *text = line;
                char *value = crontab_take_word(&text);
                const char *name = strsep(&value, "=");

                if (value)
                        (void)crontab_set(&setup->variables, name, phrase("%.*s", (int)strcspn(value, "\n"), value));
        }
}

bool units_read(const char *path, struct job_setup *ret_setup)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        _cleanup_free_ char *line = NULL;
        const char *arguments = NULL; /* those of "run --at" that are not read yet */
        size_t capacity = 0;

        *ret_setup = (struct job_setup){ .user = "root" };
        while (file && getline(&line, &capacity, file) > 0) {
                ret_setup->is_applied |= strcmp(line, APPLY_HEADER) == 0;
                ret_setup->sets_shell |= strcmp(line, SETS_SHELL) == 0;
                line[strcspn(line, "\n")] = 0;
                if (text_after(line, "User="))
                        ret_setup->user = phrase("%s", text_after(line, "User="));
                if (text_after(line, "ExecStart=") && strstr(line, RUN_AT))
                        arguments = phrase("%s", strstr(line, RUN_AT) + strlen(RUN_AT));
        }
        if (!arguments || !calendar_parse(take_word(&arguments), &ret_setup->calendar, NULL) ||
            crontab_read_options(&arguments, take_word, &ret_setup->options) != NULL)
                return false;
        ret_setup->name = take_word(&arguments);
        ret_setup->exec_words = text_after(arguments, "-- ");
        if (!ret_setup->exec_words || strcmp(job_unit(ret_setup->name, "service") ?: "", basename(path)) != 0)
                return false;
        read_variables(ret_setup);
        ret_setup->line = find_shell_line(ret_setup) ?: units_quote_for_shell(ret_setup->exec_words);
        return true;
}

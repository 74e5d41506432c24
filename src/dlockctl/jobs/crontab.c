/* crontab.c - reads the lines of a file for "job apply", and writes them for "job export". */
#include "crontab.h"

#include <ctype.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>

#include "base/name.h"
#include "base/text.h"
#include "dlockctl/options.h"
#include "command.h"
#include "shell.h"

#define BLANKS " \t"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* --- variables --- */

const char *crontab_get(const struct crontab_variables *variables, const char *name)
{
        size_t size = strcspn(name, "=");

        for (size_t i = 0; i < variables->count; i++)
                if (strncmp(variables->all[i], name, size) == 0 && variables->all[i][size] == '=')
                        return variables->all[i] + size + 1;
        return NULL;
}

/* Keeps the variables sorted: it takes the old item out, and inserts the new one in its place. */
bool crontab_set(struct crontab_variables *variables, const char *name, const char *value)
{
        const char *item = phrase("%s=%s", name, value ?: ""), **all = variables->all;
        size_t at = 0, key_size = strlen(name) + strlen("=");

        while (at < variables->count && strncmp(all[at], item, key_size) < 0)
                at++;
        if (at < variables->count && strncmp(all[at], item, key_size) == 0) {
                variables->count--;
                (void)memmove(all + at, all + at + 1, (variables->count - at) * sizeof(*all));
        }
        if (!value)
                return true;
        if (variables->count == CRONTAB_VARIABLES_MAX)
                return false;
        (void)memmove(all + at + 1, all + at, (variables->count - at) * sizeof(*all));
        all[at] = item;
        variables->count++;
        return true;
}

/* --- reading: a function whose name has "read" returns what is wrong with the text, or NULL --- */

const char *crontab_next_line(struct crontab *file)
{
        const char *line = text_after(file->rest, BYTE_ORDER_MARK) ?: file->rest, *end = line + strcspn(line, "\r\n");

        if (!*line)
                return NULL;
        file->rest = *end ? end + 1 : end;
        if (text_after(end, "\r\n"))
                file->rest++;
        file->number++;
        return phrase("%.*s", (int)(end - line), line);
}

char *crontab_take_word(const char **text)
{
        const char *at = *text + strspn(*text, BLANKS);
        char *word = phrase("%s", "");

        for (char quote = 0; *at && (quote || !strchr(BLANKS, *at)); at++) {
                bool is_escape = *at == '\\' && at[1] && quote != '\'';

                if (*at == quote)
                        quote = 0;
                else if (!quote && strchr("'\"", *at))
                        quote = *at;
                else
                        phrase_add(&word, "%c", is_escape ? *++at : *at);
        }
        *text = at + strspn(at, BLANKS);
        return word;
}

/* Without the blanks at its ends. is_command: a blank behind a backslash stays, because the shell may need it. */
static char *trim_blanks(const char *text, bool is_command)
{
        char *copy = phrase("%s", text + strspn(text, BLANKS));
        size_t size = strlen(copy);

        while (size > 1 && strchr(BLANKS, copy[size - 1]) && !(is_command && copy[size - 2] == '\\'))
                copy[--size] = 0;
        return copy;
}

/* systemd ignores a whole file of variables if one value is not UTF-8, or has a noncharacter such as U+FFFE. */
static bool is_clean_utf8(const char *text)
{
        ucs4_t letter;

        for (const uint8_t *at = (const uint8_t *)text; (at = u8_next(&letter, at));)
                if ((letter != '\t' && uc_is_cntrl(letter)) || uc_is_property_not_a_character(letter))
                        return false;
        return letter == 0; /* otherwise the loop has stopped at an invalid byte */
}

/* value NULL: the line unsets it. */
static const char *read_variable(struct crontab *file, const char *name, const char *value)
{
        char problem[CALENDAR_PROBLEM_BYTES];

        if (!shell_is_variable_name(name))
                return "invalid variable: expected letters, digits and _ in its name";
        if (value && (*value == '"' || *value == '\'')) {
                if (strchr(value + 1, *value) != value + strlen(value) - 1)
                        return phrase("the value of %s begins with a quote: expected the next one at its end", name);
                value = phrase("%.*s", (int)strlen(value) - 2, value + 1);
        }
        if (value && !is_clean_utf8(value))
                return phrase("invalid value of %s: expected UTF-8 without control characters", name);
        if (value && TEXT_IS_ONE_OF(name, "HOME", "SHELL") &&
            (*value != '/' || strpbrk(value, "%\\") || strstr(value, "/..")))
                return phrase("invalid %s: expected an absolute path without %%, \\ and ..", name);
        if (strcmp(name, "CRON_TZ") == 0) {
                if (!calendar_check_zone(value ?: "", problem))
                        return phrase("%s", problem);
                file->zone = value && *value ? phrase(CALENDAR_ZONE_WORD "%s ", value) : NULL;
                return NULL;
        }
        /* cron lets no crontab change LOGNAME. */
        if (strcmp(name, "LOGNAME") == 0 || crontab_set(&file->variables, name, value))
                return NULL;
        return phrase("too many variables: expected up to %d", CRONTAB_VARIABLES_MAX);
}

/* Returns NULL for @reboot. */
static const char *take_schedule(const struct crontab *file, const char **text)
{
        const char *zone = file->zone ?: "";
        char *schedule = crontab_take_word(text);

        if (text_after(schedule, CALENDAR_ZONE_WORD)) {
                zone = phrase("%s ", schedule);
                schedule = crontab_take_word(text);
        }
        for (int field = 1; field < CALENDAR_FIELDS && *schedule != '@'; field++)
                phrase_add(&schedule, " %s", crontab_take_word(text));
        return strcmp(schedule, "@reboot") == 0 ? NULL : phrase("%s%s", zone, schedule);
}

const char *crontab_read_options(const char **text, char *take_word(const char **text), struct job_options *options)
{
        while (text_after(*text, "--")) {
                char *value = take_word(text) + strlen("--");
                const char *name = strsep(&value, "=");
                const struct command_option *option = options_find(&job_command, name);

                if (!*name && !value)
                        break; /* "--" ends the options */
                if (!TEXT_IS_ONE_OF(name, "exact-name", "ignore-leftovers", "late-after", "server", "standby", "ttl",
                                    "until-success"))
                        return phrase("unknown option --%.40s: expected one such as --standby or --late-after=3h",
                                      name);
                /* Without "=", the next word is the value. Only a flag has none, and so no option->word in the help. */
                if (!value)
                        value = option->word ? take_word(text) : "yes";
                if (strcmp(name, "server") == 0)
                        options->servers = value;
                else if (!value_parse(&option->value, value, options))
                        return phrase("invalid --%s %.40s: expected %s", name, value,
                                      option->value.expected ?: "no value");
        }
        return NULL;
}

/* As in cron, a backslash escapes only a percent sign and a backslash. */
static bool is_cron_escape(const char *text)
{
        return text[0] == '\\' && (text[1] == '%' || text[1] == '\\');
}

static const char *read_command(const char *text, struct job_setup *job)
{
        char *line = trim_blanks(text, true), *to = line;

        for (const char *from = line; *from; from++) {
                if (*from == '%')
                        return "cron would end the command at %: expected \\% for a percent sign, or a pipe";
                if (is_cron_escape(from))
                        from++;
                *to++ = *from;
        }
        *to = 0;
        job->line = line;
        return *line ? NULL : "the command is missing";
}

static const char *read_job(const struct crontab *file, const char *text, struct job_setup *job)
{
        char *name = crontab_take_word(&text), schedule_problem[CALENDAR_PROBLEM_BYTES];
        const char *schedule = take_schedule(file, &text);
        size_t size = strlen(name);

        if (!schedule || strcmp(name, "@reboot") == 0)
                return "@reboot concerns each host, so leave this line to cron";
        if (size == 0 || name[size - 1] != ':')
                return "expected NAME=VALUE, or a job as in \"backup: 30 2 * * * root backup.sh\", with a space after "
                       "its name; dlockctl job export --from CRONTAB suggests names";
        name[size - 1] = 0;
        if (!lock_name_set(&(struct lock_name){ 0 }, name, strlen(name)))
                return "invalid name: expected 1 to 255 bytes of UTF-8 without control characters";
        /* A wrong schedule is reported first. But the user and the command are read even then, because cron.c needs
         * them for lines whose schedule only cron accepts. */
        job->user = file->user ?: crontab_take_word(&text);
        const char *problem = crontab_read_options(&text, crontab_take_word, &job->options) ?: read_command(text, job);
        if (!calendar_parse(schedule, &job->calendar, schedule_problem) ||
            !calendar_check_zone(job->calendar.own_zone, schedule_problem))
                return phrase("%s", schedule_problem);
        job->name = problem ? NULL : name;
        return problem;
}

const char *crontab_read_line(struct crontab *file, const char *text, struct job_setup *ret_job)
{
        const char *line = text + strspn(text, BLANKS);
        const char *first_word = phrase("%.*s", (int)strcspn(line, BLANKS "='\""), line);
        const char *rest = line + strlen(first_word);

        *ret_job = (struct job_setup){ .variables = file->variables, .is_applied = true, .sets_shell = true };
        rest += strspn(rest, BLANKS);
        if (!*line || *line == '#')
                return NULL;
        if (strlen(line) >= JOB_UNIT_TEXT_BYTES)
                return "the line is too long: put it into a script";
        if (*rest == '=')
                return read_variable(file, first_word, trim_blanks(rest + 1, false));
        if (strcmp(first_word, "unset") == 0)
                return read_variable(file, trim_blanks(rest, false), NULL);
        return read_job(file, line, ret_job);
}

/* --- writing --- */

static const char *format_variable(const char *item)
{
        const char *value = strchr(item, '=') + 1, *quote = "";

        if (!*value || strchr("\"'", *value) || strcmp(trim_blanks(value, false), value) != 0)
                quote = strchr(value, '"') ? "'" : "\"";
        return phrase("%.*s%s%s%s\n", (int)(value - item), item, quote, value, quote);
}

const char *crontab_format(const struct crontab_variables *before, const struct job_setup *job)
{
        const struct crontab_variables *after = &job->variables;
        char *text = "";

        for (size_t i = 0; i < before->count; i++)
                if (!crontab_get(after, before->all[i]))
                        phrase_add(&text, "unset %.*s\n", (int)strcspn(before->all[i], "="), before->all[i]);
        for (size_t i = 0; i < after->count; i++) {
                const char *old_value = crontab_get(before, after->all[i]), *value = strchr(after->all[i], '=') + 1;

                if (!old_value || strcmp(old_value, value) != 0)
                        phrase_add(&text, "%s", format_variable(after->all[i]));
        }
        phrase_add(&text, "%s: %s %s%s %s", words_quote(job->name), job->calendar.text, words_quote(job->user),
                   job_format_options(&job->options, words_quote), text_after(job->line, "--") ? "-- " : "");
        for (const char *at = job->line; *at; at++)
                phrase_add(&text, *at == '%' || is_cron_escape(at) ? "\\%c" : "%c", *at);
        return phrase_add(&text, "\n");
}

/* crontab.c - reads the lines of a file for "job apply", and writes them for "job export".
 *
 * Each read_ function returns NULL, or a message that says what is wrong. It must accept what the format_ function
 * beside it writes. tests/fuzz/fuzz_crontab.c checks that. */
#include "crontab.h"

#include <string.h>
#include <unictype.h>
#include <unistr.h>

#include "base/alloc.h"
#include "base/name.h"
#include "base/text.h"
#include "command.h"
#include "format/job_unit.h"
#include "dlockctl/syntax/shell.h"
#include "variables.h"
#include "dlockctl/jobs/with.h"
#include "dlockctl/syntax/quotes.h"

#define BLANKS " \t"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* --- lines and words --- */

const char *crontab_next_line(struct crontab *file)
{
        const char *line = text_after(file->rest, BYTE_ORDER_MARK) ?: file->rest;
        const char *end = line + strcspn(line, "\r\n");

        if (line[0] == '\0')
                return NULL;

        if (text_after(end, "\r\n"))
                file->rest = end + 2;
        else if (end[0] != '\0')
                file->rest = end + 1;
        else
                file->rest = end;
        file->number++;

        return phrase("%.*s", (int)(end - line), line);
}

static bool is_blank(char letter)
{
        return letter == ' ' || letter == '\t';
}

static bool is_quote(char letter)
{
        return letter == '"' || letter == '\'';
}

static const char *skip_blanks(const char *text)
{
        return text + strspn(text, BLANKS);
}

/* Returns a copy without the blanks at its ends. */
static const char *trim_blanks(const char *text)
{
        const char *begin = skip_blanks(text);
        size_t length = strlen(begin);

        while (length > 0 && is_blank(begin[length - 1]))
                length--;

        return phrase("%.*s", (int)length, begin);
}

/* --- variables --- */

#define INVALID_VARIABLE "invalid variable: expected letters, digits and _ in its name"

/* systemd ignores a whole file of variables if one value is not UTF-8, or has a noncharacter such as U+FFFE. */
static bool is_clean_utf8(const char *text)
{
        ucs4_t letter;

        for (const uint8_t *at = (const uint8_t *)text; (at = u8_next(&letter, at));)
                if ((letter != '\t' && uc_is_cntrl(letter)) || uc_is_property_not_a_character(letter))
                        return false;
        return letter == 0; /* otherwise the loop has stopped at an invalid byte */
}

static bool is_plain_absolute_path(const char *text)
{
        return text[0] == '/' && !strpbrk(text, "%\\") && !strstr(text, "/..");
}

/* An empty zone means that of the host. */
static const char *read_zone(struct crontab *file, const char *zone)
{
        char problem[CALENDAR_PROBLEM_BYTES];

        if (!calendar_check_zone(zone, problem))
                return phrase("%s", problem);

        file->zone = zone[0] != '\0' ? zone : NULL;
        return NULL;
}

static const char *read_unset(struct crontab *file, const char *name)
{
        if (!shell_is_variable_name(name))
                return INVALID_VARIABLE;
        if (strcmp(name, "CRON_TZ") == 0)
                return read_zone(file, "");

        crontab_unset(&file->variables, name);
        return NULL;
}

static const char *read_assignment(struct crontab *file, const char *name, const char *value)
{
        if (!shell_is_variable_name(name))
                return INVALID_VARIABLE;

        if (is_quote(value[0])) {
                const char *closing_quote = strchr(value + 1, value[0]);

                if (!closing_quote || closing_quote[1] != '\0')
                        return phrase("the value of %s begins with a quote: expected the next one at its end", name);
                value = phrase("%.*s", (int)strlen(value) - 2, value + 1);
        }

        if (TEXT_IS_ONE_OF(name, JOB_UNIT_COMMAND, JOB_UNIT_ESCAPED_COMMAND))
                return phrase("dlock needs the variable %s for itself: expected another name", name);
        if (!is_clean_utf8(value))
                return phrase("invalid value of %s: expected UTF-8 without control characters", name);
        /* These two become paths in the job's systemd service. */
        if (TEXT_IS_ONE_OF(name, "HOME", "SHELL") && !is_plain_absolute_path(value))
                return phrase("invalid %s: expected an absolute path without %%, \\ and ..", name);

        if (strcmp(name, "CRON_TZ") == 0)
                return read_zone(file, value);
        if (strcmp(name, "LOGNAME") == 0)
                return NULL; /* cron lets no crontab change it either */
        if (!crontab_set(&file->variables, name, value))
                return phrase("too many variables: expected up to %d", CRONTAB_VARIABLES_MAX);

        return NULL;
}

static const char *format_value(const char *value)
{
        const bool has_outer_blanks = strcmp(trim_blanks(value), value) != 0;
        const bool needs_quotes = value[0] == '\0' || is_quote(value[0]) || has_outer_blanks;

        if (!needs_quotes)
                return value;
        if (strchr(value, '"'))
                return phrase("'%s'", value);
        return phrase("\"%s\"", value);
}

/* Each item of the two lists is "NAME=VALUE". */
static const char *format_variables(const struct crontab_variables *before, const struct crontab_variables *after)
{
        char *text = "";

        for (size_t i = 0; i < before->count; i++) {
                const char *item = before->all[i];

                if (!crontab_get(after, item))
                        phrase_add(&text, "unset %.*s\n", (int)strcspn(item, "="), item);
        }

        for (size_t i = 0; i < after->count; i++) {
                const char *item = after->all[i];
                const char *value = strchr(item, '=') + 1;
                const char *old_value = crontab_get(before, item);

                if (!old_value || strcmp(old_value, value) != 0)
                        phrase_add(&text, "%.*s=%s\n", (int)strcspn(item, "="), item, format_value(value));
        }

        return text;
}

/* --- the command of a job --- */

/* As in cron, a backslash escapes only a percent sign and a backslash. */
static bool is_cron_escape(const char *text)
{
        return text[0] == '\\' && (text[1] == '%' || text[1] == '\\');
}

/* Returns a copy without the blanks at its ends. A blank behind a backslash stays, because the shell may need it. */
static char *trim_command(const char *text)
{
        const char *begin = skip_blanks(text);
        size_t length = strlen(begin);

        while (length > 1 && is_blank(begin[length - 1]) && begin[length - 2] != '\\')
                length--;

        return phrase("%.*s", (int)length, begin);
}

/* *ret_line is also set for an empty command. */
static const char *read_command(const char *text, const char **ret_line)
{
        char *line = trim_command(text);
        size_t length = 0;

        /* The escapes are removed in place. */
        for (const char *from = line; *from != '\0'; from++) {
                if (*from == '%')
                        return "cron would end the command at %: expected \\% for a percent sign, or a pipe";
                if (is_cron_escape(from))
                        from++;
                line[length++] = *from;
        }
        line[length] = '\0';

        *ret_line = line;
        return length > 0 ? NULL : "the command is missing";
}

static const char *format_command(const char *line)
{
        char *text = "";

        if (text_after(line, "--"))
                phrase_add(&text, "-- "); /* or else it would be taken for an option */

        for (const char *at = line; *at != '\0'; at++) {
                if (*at == '%' || is_cron_escape(at))
                        phrase_add(&text, "\\");
                phrase_add(&text, "%c", *at);
        }

        return text;
}

/* --- the line of a job --- */

struct schedule_words {
        const char *zone;  /* from the job's line, or else from the file; or NULL */
        const char *times; /* "30 2 * * *" or "@daily" */
};

static struct schedule_words take_schedule(const struct crontab *file, const char **text)
{
        char *times = quotes_take_word(text);
        const char *zone = text_after(times, CALENDAR_ZONE_WORD);

        if (zone)
                times = quotes_take_word(text);
        else
                zone = file->zone;

        if (times[0] != '@')
                for (int field = 1; field < CALENDAR_FIELDS; field++)
                        phrase_add(&times, " %s", quotes_take_word(text));

        return (struct schedule_words){ .zone = zone, .times = times };
}

static const char *read_schedule(const struct schedule_words *words, struct calendar *ret_calendar)
{
        char problem[CALENDAR_PROBLEM_BYTES];
        const char *text = words->times;

        if (words->zone)
                text = phrase(CALENDAR_ZONE_WORD "%s %s", words->zone, words->times);
        if (!calendar_parse(text, ret_calendar, problem) || !calendar_check_zone(ret_calendar->own_zone, problem))
                return phrase("%s", problem);

        return NULL;
}

/* label is "NAME:". The name of a job is also that of its lock. */
static const char *read_name(const char *label, const char **ret_name)
{
        const size_t length = strlen(label);
        struct lock_name lock;

        if (length == 0 || label[length - 1] != ':')
                return "expected NAME=VALUE, or a job as in \"backup: 30 2 * * * root backup.sh\", with a space after "
                       "its name; dlockctl job export --from CRONTAB suggests names";

        const char *name = phrase("%.*s", (int)length - 1, label);
        if (!lock_name_set(&lock, name, strlen(name)))
                return "invalid name: expected 1 to 255 bytes of UTF-8 without control characters";

        *ret_name = name;
        return NULL;
}

/* Reads all that follows the schedule: the user, the options and the command. */
static const char *read_work(const struct crontab *file, const char *text, struct job_setup *job)
{
        job->user = file->user;
        if (!job->user)
                job->user = quotes_take_word(&text);

        const char *problem = job_read_options(&text, quotes_take_word, &job->options);
        if (!problem)
                problem = with_check_length(&job->calendar, job->options.with);
        if (problem)
                return problem;

        return read_command(text, &job->line);
}

static const char *read_job(const struct crontab *file, const char *text, struct job_setup *job)
{
        const char *label = quotes_take_word(&text);
        const struct schedule_words schedule = take_schedule(file, &text);
        const char *name = NULL;

        /* A line that was copied from cron has no label, and begins with its schedule. */
        if (strcmp(schedule.times, "@reboot") == 0 || strcmp(label, "@reboot") == 0)
                return "@reboot concerns each host, so leave this line to cron";

        const char *name_problem = read_name(label, &name);
        if (name_problem)
                return name_problem;

        /* A wrong schedule is reported first. But the user and the command are read even then, because cron.c needs
         * them for lines whose schedule only cron accepts. */
        const char *work_problem = read_work(file, text, job);
        const char *schedule_problem = read_schedule(&schedule, &job->calendar);
        if (schedule_problem)
                return schedule_problem;
        if (work_problem)
                return work_problem;

        job->name = name;
        return NULL;
}

static const char *read_table(struct crontab *file, const char *name)
{
        if (!job_is_table_name(name))
                return "invalid table: expected " JOB_TABLE_EXPECTED;

        file->table = name;
        file->table_host = file->next_host;
        file->next_host = nullptr;
        file->zone = NULL;
        file->variables.count = 0;
        return NULL;
}

static const char *read_requirement(struct crontab *file, const char *path)
{
        const char *name = text_after(path, VARIABLES_OF_JOBS "/" JOB_UNIT_PREFIX);

        if (!name || strchr(name, '/'))
                return "invalid require: expected a file such as " VARIABLES_OF_JOBS "/" JOB_UNIT_PREFIX "backup";

        file->required = path;
        return NULL;
}

static const char *read_only_host(struct crontab *file, const char *text)
{
        const char *host = quotes_take_word(&text);

        if (host[0] == '\0' || text[0] != '\0')
                return "invalid only: expected one host, as in: only web1";

        file->next_host = host;
        return nullptr;
}

static const char *read_job_with_host(struct crontab *file, const char *text, struct job_setup *job)
{
        const char *host = file->next_host;

        file->next_host = nullptr;
        if (host && file->table)
                return "a host has a whole table or none of it: expected the line \"only\" before the line \"table\"";

        job->only_host = file->table ? file->table_host : host;
        return read_job(file, text, job);
}

const char *crontab_read_line(struct crontab *file, const char *text, struct job_setup *ret_job)
{
        const char *line = skip_blanks(text);
        const char *first_word = phrase("%.*s", (int)strcspn(line, BLANKS "='\""), line);
        const char *rest = skip_blanks(line + strlen(first_word));

        *ret_job = (struct job_setup){ .variables = file->variables, .is_applied = true, .sets_shell = true };
        file->required = NULL;

        if (line[0] == '\0' || line[0] == '#')
                return NULL;
        if (strlen(line) >= JOB_COMMAND_BYTES)
                return "the line is too long: put it into a script";

        if (rest[0] == '=')
                return read_assignment(file, first_word, trim_blanks(rest + 1));
        if (strcmp(first_word, "unset") == 0)
                return read_unset(file, trim_blanks(rest));
        if (strcmp(first_word, "table") == 0 && is_blank(line[strlen(first_word)]))
                return read_table(file, trim_blanks(rest));
        if (strcmp(first_word, "require") == 0 && is_blank(line[strlen(first_word)]))
                return read_requirement(file, trim_blanks(rest));
        if (strcmp(first_word, "only") == 0 && is_blank(line[strlen(first_word)]))
                return read_only_host(file, trim_blanks(rest));
        return read_job_with_host(file, line, ret_job);
}

const char *crontab_format(const struct crontab_variables *before, const struct job_setup *job)
{
        char *text = phrase("%s", format_variables(before, &job->variables));

        phrase_add(&text, "%s: %s %s", words_quote_for_file(job->name), job->calendar.text,
                   words_quote_for_file(job->user));
        phrase_add(&text, "%s %s\n", job_format_options(&job->options, words_quote_for_file),
                   format_command(job->line));

        return text;
}

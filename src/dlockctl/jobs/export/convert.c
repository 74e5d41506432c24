/* convert.c - goes through the crontab twice: first to find its jobs, and then to print it with their names.
 *
 * It refuses no line, because "job apply" checks the result. quotes_take_word() returns the next word of a text, and
 * moves the text on. Nobody frees such a word, a line, or a string from phrase(). */
#include "convert.h"

#include <ctype.h>
#include <pwd.h>
#include <string.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "base/text.h"
#include "dlockctl/jobs/cron.h"
#include "names.h"
#include "dlockctl/syntax/quotes.h"

/* --- the parts of a line --- */

enum line_kind {
        LINE_COMMENT,
        LINE_JOB,       /* it begins with its schedule, as for cron */
        LINE_NAMED_JOB, /* it begins with "NAME:" */
        LINE_OTHER,     /* a variable, or an empty line */
};

static enum line_kind classify_line(const char *line)
{
        const char *first = quotes_take_word(&line);
        const char *colon = strrchr(first, ':');
        const bool may_be_schedule = isdigit((unsigned char)first[0]) || first[0] == '*' || first[0] == '@';

        if (first[0] == '#')
                return LINE_COMMENT;
        if (strchr(first, '='))
                return LINE_OTHER;
        if (colon)
                return colon[1] == '\0' ? LINE_NAMED_JOB : LINE_OTHER;
        return may_be_schedule ? LINE_JOB : LINE_OTHER;
}

/* Returns the word before the colon of a named job. */
static const char *name_in(const char *line)
{
        const char *label = quotes_take_word(&line);

        return phrase("%.*s", (int)strlen(label) - 1, label);
}

/* A schedule is one word such as "@daily", or five such as "30 2 * * *". A name and a zone may stand before it. */
static const char *skip_schedule(const char *line)
{
        if (classify_line(line) == LINE_NAMED_JOB)
                (void)quotes_take_word(&line);
        if (text_after(line, CALENDAR_ZONE_WORD))
                (void)quotes_take_word(&line);

        const char *first = quotes_take_word(&line);
        if (first[0] != '@')
                for (int field = 1; field < CALENDAR_FIELDS; field++)
                        (void)quotes_take_word(&line);

        return line;
}

/* Without --user, a user should follow the schedule. That word is skipped only if this host has such a user. */
static const char *find_command(const char *line, const struct job_options *options)
{
        const char *after_schedule = skip_schedule(line);
        const char *after_user = after_schedule;

        if (!options->user && getpwnam(quotes_take_word(&after_user)))
                return after_user;
        return after_schedule;
}

/* Ansible and Puppet write their name for a job above it. Returns NULL for any other comment. */
static const char *find_title(const char *comment)
{
        return text_after(comment, "#Ansible: ") ?: text_after(comment, "# Puppet Name: ");
}

/* --- where dlock differs from cron --- */

/* The number of the first line with each difference, or 0 if no line has it. */
struct differences {
        unsigned mailed_output, zone, work_of_each_host;
};

/* A guess that recognizes the usual forms, such as ">/dev/null 2>&1" and "2>&1 | logger". */
static bool hides_its_output(const char *command)
{
        const bool redirects_errors = strstr(command, "2>") != NULL;
        const bool redirects_twice = strchr(command, '>') != strrchr(command, '>');
        const bool has_pipe = strchr(command, '|') && !strstr(command, "||");

        return redirects_errors && (redirects_twice || has_pipe);
}

static void note_first(unsigned *first_line, const struct crontab *file)
{
        if (*first_line == 0)
                *first_line = file->number;
}

static void note_job(struct differences *differences, const struct crontab *file, const char *path, const char *command)
{
        /* Without MAILTO, cron mails the output to the job's user. */
        const bool has_mailto = crontab_get(&file->variables, "MAILTO") != nullptr;
        /* This finds Debian's lines in a copy of /etc/crontab. */
        const bool runs_cron_directory = strstr(command, "run-parts") && strstr(command, "/etc/cron.");

        if (!has_mailto && !hides_its_output(command))
                note_first(&differences->mailed_output, file);
        if (runs_cron_directory || strcmp(path, "/etc/crontab") == 0)
                note_first(&differences->work_of_each_host, file);
}

static void warn_of(const struct differences *differences)
{
        if (differences->mailed_output > 0)
                tool_warn(
                        "line %u: unlike cron, dlock mails the output only with MAILTO; if you need it, "
                        "put a line such as MAILTO=root above",
                        differences->mailed_output);
        if (differences->zone > 0)
                tool_warn(
                        "line %u: Debian's cron ignored CRON_TZ, but dlock obeys it; to keep the old times, delete it",
                        differences->zone);
        if (differences->work_of_each_host > 0)
                tool_warn(
                        "line %u: each host needs Debian's lines of /etc/crontab, but dlock runs a job on only one; "
                        "leave them to cron",
                        differences->work_of_each_host);
}

/* --- reading --- */

struct conversion {
        const struct job_options *options;
        struct crontab file;      /* with the variables of the lines so far */
        struct job_to_name *jobs; /* owned; in the order of the file */
        size_t count, capacity;
        struct differences differences;
};

static uint32_t hash_variables(const struct crontab *file)
{
        uint32_t hash = hash_text(0, file->zone ?: "");

        for (size_t i = 0; i < file->variables.count; i++)
                hash = hash_text(hash, file->variables.all[i]);

        return hash;
}

static void read_job(struct conversion *conversion, const char *line, const char *title)
{
        const char *command = find_command(line, conversion->options);

        ARRAY_RESERVE(conversion->jobs, conversion->capacity, conversion->count + 1);
        conversion->jobs[conversion->count++] = (struct job_to_name){
                .name = classify_line(line) == LINE_NAMED_JOB ? name_in(line) : NULL,
                .title = title,
                .line = line,
                .command = command,
                .variables_hash = hash_variables(&conversion->file),
        };
        note_job(&conversion->differences, &conversion->file, conversion->options->from, command);
}

static void read_variable(struct conversion *conversion, const char *line)
{
        const char *after_name = text_after(line + strspn(line, " \t"), "CRON_TZ");
        struct job_setup no_job;

        (void)crontab_read_line(&conversion->file, line, &no_job);
        /* file.zone would not show a zone that this host lacks. */
        if (after_name && strchr("= \t", after_name[0]))
                note_first(&conversion->differences.zone, &conversion->file);
}

static void read_lines(struct conversion *conversion)
{
        const char *title = NULL;

        for (const char *line; (line = crontab_next_line(&conversion->file));)
                switch (classify_line(line)) {
                case LINE_COMMENT:
                        /* Ansible disables a job by making it a comment, so any comment ends a title. */
                        title = find_title(line);
                        break;
                case LINE_JOB:
                case LINE_NAMED_JOB:
                        read_job(conversion, line, title);
                        title = NULL;
                        break;
                case LINE_OTHER:
                        /* Puppet puts the variables of a job between its title and its line. */
                        read_variable(conversion, line);
                        break;
                }
}

/* --- printing --- */

static void print_job(const struct job_to_name *job, const struct job_options *options)
{
        if (classify_line(job->line) == LINE_JOB)
                (void)printf("%s: ", job->name);

        (void)printf("%.*s", (int)(job->command - job->line), job->line);
        if (options->user_column)
                (void)printf("%s ", options->user);
        (void)puts(job->command);
}

static void print_lines(const struct conversion *conversion, const char *text)
{
        struct crontab file = { .rest = text };
        size_t printed = 0;

        for (const char *line; (line = crontab_next_line(&file));) {
                const bool is_next_job =
                        printed < conversion->count && strcmp(line, conversion->jobs[printed].line) == 0;

                if (is_next_job)
                        print_job(&conversion->jobs[printed++], conversion->options);
                else
                        (void)puts(line);
        }
}

static void print_end_of_variables(const struct conversion *conversion)
{
        const struct crontab_variables *variables = &conversion->file.variables;

        for (size_t i = 0; i < variables->count; i++)
                (void)printf("unset %.*s\n", (int)strcspn(variables->all[i], "="), variables->all[i]);
        if (conversion->differences.zone > 0)
                (void)puts("unset CRON_TZ");
}

/* The user becomes a word of each line, and a part of each name. */
static bool is_plain_user(const char *user)
{
        return user && user[0] != '\0' && user[strspn(user, CRON_NAME_LETTERS ".@")] == '\0';
}

void convert_crontab(const struct job_options *options)
{
        if (options->user_column && !is_plain_user(options->user))
                tool_die(EXIT_USAGE, "--user-column needs the name of the crontab's user, as in --user www-data");

        const char *text = cron_load(options->from);
        const char *prefix = options->user_column ? phrase("%s.", options->user) : "";
        struct conversion conversion = { .options = options, .file = { .rest = text } };

        read_lines(&conversion);
        names_suggest(conversion.jobs, conversion.count, prefix);

        print_lines(&conversion, text);
        if (options->user_column)
                print_end_of_variables(&conversion);
        (void)fflush(stdout);
        warn_of(&conversion.differences);

        free(conversion.jobs);
}

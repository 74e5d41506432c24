/* export.c - dlockctl job export: prints the jobs of this host as a file that "job apply" can read on another host.
 *
 * Each job is stored in a systemd service. This reads those services, and prints a crontab with named lines:
 *
 *   MAILTO=ops@example.org
 *   backup: 30 2 * * * root dump | gzip >log
 *
 * A variable applies to all later lines. With --from, the jobs come from a plain crontab instead (convert.h).
 * tool_die() ends dlockctl, and so does tool_require() unless its argument is EXIT_YES. */
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/os/file.h"
#include "convert.h"
#include "dlockctl/jobs/cron.h"
#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/exec_words.h"
#include "dlockctl/jobs/units.h"
#include "dlockctl/jobs/variables.h"
#include "report/job_tables.h"

/* Patterns for the files that an administrator may have added to a job. */
#define VARIABLE_FILES VARIABLES_OF_JOBS "/" JOB_UNIT_PREFIX "*"
#define DROP_IN_FILES SERVICES_UNITS "/" JOB_UNIT_PREFIX "*.d/*.conf"

/* --- reading the jobs --- */

/* Returns true if "job apply" would read the same command from the exported line. */
static bool survives_export(const struct job_setup *job)
{
        /* As the variables before the job are its own, the text has only the line of the job. */
        struct crontab file = { .rest = crontab_format(/* before= */ &job->variables, job) };
        const char *exported = crontab_next_line(&file);
        struct job_setup parsed;

        const char *problem = crontab_read_line(&file, exported, &parsed);
        if (problem || !parsed.name)
                return false;

        return strcmp(parsed.line, job->line) == 0;
}

/* The plain line is best, such as: dump | gzip. But a crontab would lose a blank at its start, for example. The whole
 * call of the shell protects that by quotes: /bin/sh -c ' dump | gzip'. */
static const char *choose_spelling(const struct job_setup *job)
{
        return survives_export(job) ? job->line : exec_words_to_shell(job->exec_words);
}

/* Returns true if the job has the same --server as this command. */
static bool has_own_servers(const struct tool *tool, const struct job_setup *job)
{
        const char *own = tool->servers ? tool->servers : getenv("DLOCK_SERVER");

        return own && job->options.servers && strcmp(job->options.servers, own) == 0;
}

/* Returns false if the service at this path cannot be exported. */
static bool read_job(const struct tool *tool, const char *path, struct job_setup *ret_job)
{
        if (!units_read(path, ret_job))
                return false;
        if (ret_job->command_error < 0)
                tool_die(EXIT_USAGE, UNITS_NO_COMMAND, ret_job->name, strerror(-ret_job->command_error));
        if (ret_job->variables_error < 0)
                tool_die(EXIT_USAGE, "cannot read %s, with the variables of %s: %s; apply its file again",
                         env_file_path_of(ret_job), ret_job->name, strerror(-ret_job->variables_error));

        ret_job->line = choose_spelling(ret_job);
        /* Another host reaches the same cluster in its own way. */
        if (ret_job->table || has_own_servers(tool, ret_job))
                ret_job->options.servers = NULL;

        /* "job add" also takes commands that a crontab cannot have in any spelling, such as one with a newline. */
        return survives_export(ret_job);
}

/* An export is a file like any other, so applying that of an outdated host would be a rollback. It must at least not
 * bring a deleted job back. Returns false for such a job. */
static bool check_with_table(struct tool *tool, const struct job_setup *setup)
{
        static bool has_failed; /* each further request would wait in vain too */
        struct job job;

        if (!setup->table || has_failed)
                return true;
        if (tool_open(tool) != EXIT_YES || jobs_read_one(tool, setup->name, /* consistent= */ true, &job) != EXIT_YES) {
                tool_warn("warning: this host may lack the newest files of its tables");
                has_failed = true;
                return true;
        }

        if (job_is_deleted(&job))
                tool_warn("%s is left out: its table has deleted it", setup->name);
        else if (job_table_is_skipped_by_all(&job))
                tool_warn("warning: the cluster expects another %s than its hosts have, as after a restore",
                          setup->name);
        else if (job_is_in_table(&job) && !job_table_wants(&job, job_hash_command(setup), setup->calendar.text))
                tool_warn("warning: this host has an older %s, so applying this export rolls it back", setup->name);
        return !job_is_deleted(&job);
}

/* --- printing them --- */

static int compare_tables(const struct job_setup *a, const struct job_setup *b)
{
        return strcmp(a->table ?: "", b->table ?: "");
}

/* The plain jobs come first, and then each table. There, jobs with the same variables stand together, and those with
 * fewer come first. So few lines need to set a variable. */
static int compare_jobs(const void *one, const void *other)
{
        const struct job_setup *a = one, *b = other;

        if (compare_tables(a, b) != 0)
                return compare_tables(a, b);
        if (a->variables.count != b->variables.count)
                return a->variables.count < b->variables.count ? -1 : 1;

        for (size_t i = 0; i < a->variables.count; i++) {
                const int order = strcmp(a->variables.all[i], b->variables.all[i]);

                if (order != 0)
                        return order;
        }

        return strverscmp(a->name, b->name);
}

/* The export lacks them, and must not give another host the job alone (ADD-ONS.md L39). */
static bool has_variables_of_admin(const struct job_setup *job)
{
        const char *path = variables_admin_path(job->name);

        return file_may_exist(path) && !file_has_text(path, "");
}

static void print_jobs(const struct job_setup *jobs, size_t count)
{
        const struct crontab_variables no_variables = { .count = 0 };
        const struct crontab_variables *before = &no_variables;

        (void)puts("# The jobs for \"dlockctl job apply\": see dlock-jobs(7).");
        for (size_t i = 0; i < count; i++) {
                if (jobs[i].table && (i == 0 || compare_tables(&jobs[i - 1], &jobs[i]) != 0)) {
                        (void)printf("\ntable %s\n", jobs[i].table);
                        before = &no_variables;
                }
                if (has_variables_of_admin(&jobs[i]))
                        (void)printf("require %s\n", variables_admin_path(jobs[i].name));
                (void)fputs(crontab_format(before, &jobs[i]), stdout);
                before = &jobs[i].variables;
        }
}

static void warn_of_other_files(void)
{
        _cleanup_(globfree) glob_t found = { 0 };

        (void)glob("{" VARIABLE_FILES "," DROP_IN_FILES "}", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++)
                tool_warn("%s stays behind, so copy it yourself", found.gl_pathv[i]);
}

/* Returns EXIT_NO if it has left a job out. If a file cannot be read, it prints no job at all, because
 * "job apply --remove" at the end of a pipe would delete the missing ones. */
static int export_host(struct tool *tool)
{
        _cleanup_free_ const char **services = units_list_services();
        size_t service_count = 0, count = 0;

        if (!services)
                return EXIT_USAGE;
        while (services[service_count])
                service_count++;
        /* One spare item avoids an allocation of zero bytes. */
        _cleanup_free_ struct job_setup *jobs = alloc_zeroed(service_count + 1, sizeof(*jobs));

        for (size_t i = 0; i < service_count; i++) {
                const char *path = services[i];

                if (!read_job(tool, path, &jobs[count]))
                        tool_warn("%s is left out: it was edited, or its command has several lines", path);
                else if (check_with_table(tool, &jobs[count]))
                        count++;
        }

        qsort(jobs, count, sizeof(*jobs), compare_jobs);
        print_jobs(jobs, count);
        warn_of_other_files();

        return count == service_count ? EXIT_YES : EXIT_NO;
}

void job_export(struct tool *tool, _unused_ char **operands)
{
        const struct job_options *options = tool->options;

        if (tool->json || (options->user && !options->from))
                tool_die(EXIT_USAGE, "job export prints a crontab: expected no --json, and --user only with --from");
        if (options->user_column && !options->from)
                tool_die(EXIT_USAGE, "--user-column converts the crontab of a user: expected --from and --user too");

        if (options->from) {
                convert_crontab(options);
                return;
        }

        if (geteuid() != 0)
                tool_die(EXIT_USAGE, "only root can read all jobs and their variables");
        tool_require(export_host(tool));
}

/* export.c - dlockctl job export: prints the jobs of this host as a file that "job apply" can read on another host.
 *
 * Each job is stored in a systemd service. This reads those services, and prints a crontab with named lines:
 *
 *   MAILTO=ops@example.org
 *   backup: 30 2 * * * root dump | gzip >log
 *
 * A variable applies to all later lines. With --from, the jobs come from a plain crontab instead (convert.h).
 * tool_die() ends dlockctl, and so does tool_require() unless its argument is EXIT_YES. */
#include "export.h"

#include <fnmatch.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/os/file.h"
#include "convert.h"
#include "dlockctl/jobs/cron.h"
#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/exec_words.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/jobs/units.h"
#include "dlockctl/jobs/variables.h"
#include "report/job_tables.h"
#include "report/words.h"
#include "service/group.h"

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

/* --- comparing them with the cluster --- */

/* Without an answer, the record is all zero. After one failure, each further request would wait in vain too. */
static void read_record(struct tool *tool, const struct job_setup *setup, struct exported_jobs *jobs,
                        struct job *ret_record)
{
        /* A job with a --server of its own may belong to another cluster. */
        if (!jobs->is_unconfirmed && !setup->options.servers) {
                if (tool_open(tool) == EXIT_YES &&
                    jobs_read_one(tool, setup->name, /* consistent= */ true, ret_record) == EXIT_YES)
                        return;
                jobs->is_unconfirmed = true;
        }
        *ret_record = (struct job){};
}

static bool has_missed_values(const struct job *record)
{
        for (const struct job_host *host = record->hosts; host < record->hosts + record->host_count; host++)
                if (strcmp(host->name, host_own_name()) == 0)
                        return host->is_barred && host->lack[0] == '\0';
        return false;
}

/* An export is a file like any other, so applying that of an outdated host would be a rollback. It must at least not
 * bring a deleted job back. Returns false for such a job. */
static bool check_with_table(const struct job_setup *setup, const struct job *record, struct exported_jobs *jobs)
{
        if (!setup->table || !job_is_in_table(record))
                return true;

        if (job_is_deleted(record)) {
                tool_warn("%s is left out: its table has deleted it", setup->name);
                jobs->is_outdated = true;
                return false;
        }
        if (job_table_is_skipped_by_all(record)) {
                tool_warn("warning: the cluster expects another %s than its hosts have, as after a restore",
                          setup->name);
                jobs->is_outdated = true;
        } else if (!job_table_wants(record, job_hash_command(setup), setup->calendar.text)) {
                tool_warn("warning: this host has an older %s, so applying this export rolls it back", setup->name);
                jobs->is_outdated = true;
        } else if (has_missed_values(record)) {
                tool_warn("warning: this host has missed a change of the variables of %s", setup->name);
                jobs->is_outdated = true;
        }
        return true;
}

static bool is_on_other_host(const struct tool *tool, const struct job *record)
{
        return record->host_count > 0 && hosts_list_others(tool->dlock, record, /* only_timers= */ false)[0] != '\0';
}

/* --- which of them other hosts get --- */

bool job_shares_add(struct job_shares *shares, const char *pattern)
{
        if (shares->count == JOB_SHARES_MAX)
                return false;

        shares->patterns[shares->count++] = pattern;
        return true;
}

/* A name such as dump[1] is no pattern for itself. */
static bool matches(const char *pattern, const char *name)
{
        return name && (strcmp(pattern, name) == 0 || fnmatch(pattern, name, 0) == 0);
}

static void share_matching_jobs(struct exported_jobs *jobs, const char *pattern)
{
        bool has_matched = false;

        for (size_t i = 0; i < jobs->count; i++)
                if (matches(pattern, jobs->all[i].name) || matches(pattern, jobs->all[i].table)) {
                        jobs->all[i].only_host = nullptr;
                        has_matched = true;
                }

        /* A host without jobs may share all of them. */
        if (!has_matched && strcmp(pattern, "*") != 0)
                tool_die(EXIT_USAGE, "invalid --share %.80s: expected a job or a table of this host", pattern);
}

static bool are_in_one_table(const struct job_setup *a, const struct job_setup *b)
{
        return a->table && b->table && strcmp(a->table, b->table) == 0;
}

/* The jobs are sorted, so each pass hands the decision on to the neighbours in one direction. */
static void share_whole_tables(struct exported_jobs *jobs)
{
        struct job_setup *all = jobs->all;

        for (size_t i = 1; i < jobs->count; i++)
                if (are_in_one_table(&all[i - 1], &all[i]) && !all[i - 1].only_host)
                        all[i].only_host = nullptr;
        for (size_t i = jobs->count; i > 1; i--)
                if (are_in_one_table(&all[i - 2], &all[i - 1]) && !all[i - 1].only_host)
                        all[i - 2].only_host = nullptr;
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

const char *exported_jobs_format(const struct exported_jobs *jobs, size_t index)
{
        const struct crontab_variables no_variables = { .count = 0 };
        const struct job_setup *job = &jobs->all[index];
        const bool follows_neighbour = index > 0 && compare_tables(&jobs->all[index - 1], job) == 0;
        const char *only_line = job->only_host ? phrase("only %s\n", words_quote_for_file(job->only_host)) : "";
        char *text = "";

        if (!job->table)
                phrase_add(&text, "%s", only_line);
        else if (!follows_neighbour)
                phrase_add(&text, "\n%stable %s\n", only_line, job->table);
        if (has_variables_of_admin(job))
                phrase_add(&text, "require %s\n", variables_admin_path(job->name));

        const struct crontab_variables *before = follows_neighbour ? &jobs->all[index - 1].variables : &no_variables;
        return phrase_add(&text, "%s", crontab_format(before, job));
}

/* --- the whole export --- */

static void note_other_files(struct export_notes *notes)
{
        _cleanup_(globfree) glob_t found = { 0 };

        (void)glob("{" VARIABLE_FILES "," DROP_IN_FILES "}", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                /* Each host writes the gate of a job that depends on a service by itself. */
                if (strcmp(strrchr(found.gl_pathv[i], '/'), "/" GROUP_DROP_IN) != 0)
                        export_notes_add_file(notes, found.gl_pathv[i]);
        }
}

/* Appends the job of this service, unless it must be left out. */
static void add_job(struct tool *tool, const char *path, struct exported_jobs *jobs, struct export_notes *notes)
{
        struct job_setup *setup = &jobs->all[jobs->count];
        struct job record;

        if (!read_job(tool, path, setup)) {
                export_notes_add(notes, "%s is left out: it was edited, or its command has several lines", path);
                return;
        }
        read_record(tool, setup, jobs, &record);
        if (!check_with_table(setup, &record, jobs))
                return;

        setup->only_host = is_on_other_host(tool, &record) ? nullptr : host_own_name();
        jobs->count++;
}

struct exported_jobs exported_jobs_read(struct tool *tool, const struct job_shares *shares, struct export_notes *notes)
{
        _cleanup_free_ const char **services = units_list_services();
        size_t service_count = 0;

        if (!services)
                tool_exit(EXIT_USAGE);
        while (services[service_count])
                service_count++;
        /* One spare item avoids an allocation of zero bytes. */
        struct exported_jobs jobs = { .all = alloc_zeroed(service_count + 1, sizeof(*jobs.all)) };

        for (size_t i = 0; i < service_count; i++)
                add_job(tool, services[i], &jobs, notes);
        jobs.lacks_some = jobs.count < service_count;

        qsort(jobs.all, jobs.count, sizeof(*jobs.all), compare_jobs);
        for (size_t i = 0; i < shares->count; i++)
                share_matching_jobs(&jobs, shares->patterns[i]);
        share_whole_tables(&jobs);
        note_other_files(notes);

        return jobs;
}

void exported_jobs_done(struct exported_jobs *jobs)
{
        free(jobs->all);
}

/* Returns EXIT_NO if it has left a job out. */
static int export_host(struct tool *tool, const struct job_shares *shares)
{
        _cleanup_(export_notes_done) struct export_notes notes = {};
        _cleanup_(exported_jobs_done) struct exported_jobs jobs = exported_jobs_read(tool, shares, &notes);

        if (jobs.is_unconfirmed)
                tool_warn(
                        "warning: without the cluster, a new host gets only the jobs of --share, "
                        "and this host may lack the newest files of its tables");

        (void)puts("# The jobs for \"dlockctl job apply\": see dlock-jobs(7).");
        for (size_t i = 0; i < jobs.count; i++)
                (void)fputs(exported_jobs_format(&jobs, i), stdout);

        return jobs.lacks_some ? EXIT_NO : EXIT_YES;
}

void job_export(struct tool *tool, _unused_ char **operands)
{
        const struct job_options *options = tool->options;

        if (tool->json || (options->user && !options->from))
                tool_die(EXIT_USAGE, "job export prints a crontab: expected no --json, and --user only with --from");
        if (options->user_column && !options->from)
                tool_die(EXIT_USAGE, "--user-column converts the crontab of a user: expected --from and --user too");

        if (options->shares.count > 0 && options->from)
                tool_die(EXIT_USAGE, "contradictory options: each host may get all jobs of --from, without --share");

        if (options->from) {
                convert_crontab(options);
                return;
        }

        if (geteuid() != 0)
                tool_die(EXIT_USAGE, "only root can read all jobs and their variables");
        tool_require(export_host(tool, &options->shares));
}

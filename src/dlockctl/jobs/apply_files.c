/* apply_files.c - turns each job of a file into a step of the plan. */
#include "apply_files.h"

#include <string.h>

#include "base/os/file.h"
#include "base/text.h"
#include "dlockctl/host/job_units.h"
#include "table/sudo.h"
#include "env_file.h"
#include "only_host.h"

static size_t measure_variables(const struct crontab_variables *variables)
{
        size_t size = 0;

        for (size_t i = 0; i < variables->count; i++)
                size += strlen(variables->all[i]);

        return size;
}

/* With --table, the name gets its prefix here. In an export, it has that already. Returns NULL, or what is wrong. */
static const char *put_into_table(const struct job_options *options, const struct crontab *file, struct job_setup *job)
{
        job->table = options->table ?: file->table;
        if (!job->table)
                return NULL;

        const char *prefix = phrase("%s" JOB_TABLE_MARK, job->table);
        if (options->table)
                job->name = phrase("%s%s", prefix, job->name);
        else if (!text_after(job->name, prefix) || strcmp(job->name, prefix) == 0)
                return phrase("this job is in the table %s: expected a name such as %sbackup", job->table, prefix);

        if (job->options.servers || crontab_get(&job->variables, "DLOCK_SERVER") ||
            crontab_get(&job->variables, "DLOCK_CONFIG_DIR"))
                return "all jobs of a table are in one cluster: expected no --server, DLOCK_SERVER or DLOCK_CONFIG_DIR";
        if (measure_variables(&job->variables) > LIMIT_TABLE_VARIABLES_BYTES)
                return phrase("the variables are too large: expected up to %d KiB", LIMIT_TABLE_VARIABLES_BYTES / 1024);
        return NULL;
}

/* Returns NULL, or what is wrong with the line. ret_job->name is NULL for a comment, a variable or an empty line. */
static const char *parse_line(const struct job_options *options, struct crontab *file, const char *line,
                              struct job_setup *ret_job)
{
        const char *problem = crontab_read_line(file, line, ret_job);

        if (file->table && (options->table || options->user)) {
                file->table = NULL;
                return "only an export names its tables: expected no such line with --table or --user";
        }
        /* Root looks at no path from the file of a table (ADD-ONS.md L59). */
        if (file->required && (options->table || options->user))
                return "only an export requires files: expected no such line with --table or --user";
        if (file->next_host && (options->table || options->user)) {
                file->next_host = nullptr;
                return "only an export binds jobs to a host: expected no such line with --table or --user";
        }
        if (file->required && !file_may_exist(file->required) && !only_host_waives_requirement(file))
                return phrase(
                        "this host lacks %s, so the next job would run without its variables. "
                        "Copy that file, or create it empty if the job needs none here",
                        file->required);
        if (!problem && ret_job->name)
                problem = put_into_table(options, file, ret_job);
        if (problem)
                return problem;
        if (ret_job->name && !job_unit(ret_job->name, "timer"))
                return phrase("the name is too long: expected up to %d letters", JOB_ESCAPED_BYTES_MAX);

        return NULL;
}

static void add_step(const struct tool *tool, const struct job_setup *job, const char *place,
                     struct apply_steps *wanted)
{
        const struct job_options *options = tool->options;
        struct apply_step step = {
                .setup = *job, .hash = job_hash_command(job), .place = place, .env_path = env_file_path(job->name)
        };

        if (options->table && wanted->count == LIMIT_TABLE_JOBS)
                tool_die(EXIT_USAGE, "too many jobs: a table takes up to %d", LIMIT_TABLE_JOBS);
        if (wanted->count == LIMIT_JOBS)
                tool_die(EXIT_USAGE, "too many jobs: a cluster takes up to %d", LIMIT_JOBS);

        /* The options of "job apply" itself are the defaults for each job. */
        if (!step.setup.options.servers)
                step.setup.options.servers = tool->servers ?: getenv("DLOCK_SERVER");
        if (options->exact_name)
                step.setup.options.exact_name = true;

        apply_steps_append(wanted, &step);
}

bool apply_read_file(const struct tool *tool, const char *path, struct apply_plan *plan)
{
        const struct job_options *options = tool->options;
        struct crontab file = { .rest = sudo_load_file(tool, path), .user = options->user };
        bool has_text = false;
        bool is_valid = true;

        for (const char *line = crontab_next_line(&file); line; line = crontab_next_line(&file)) {
                const char *place = phrase("%s, line %u", path, file.number);
                struct job_setup job;

                if (line[strspn(line, " \t")] != '\0')
                        has_text = true;

                const char *problem = parse_line(options, &file, line, &job);
                if (!problem && job.name)
                        problem = sudo_check_name(tool, job.name);
                if (problem) {
                        tool_warn("%s: %s", place, problem);
                        is_valid = false;
                } else if (only_host_skips(&file, &job)) {
                        only_host_warn(&file, &job);
                } else if (job.name) {
                        add_step(tool, &job, place, &plan->wanted);
                } else if (file.table) {
                        apply_plan_add_table(plan, file.table);
                }
        }

        /* A pipe is empty if its first command has failed. That must not remove all jobs. */
        if (!has_text) {
                tool_warn("%s is empty; if it is to have no jobs, put a comment into it", path);
                return false;
        }

        return is_valid;
}

/* apply_files.c - turns each job of a file into a step of the plan. */
#include "apply_files.h"

#include <string.h>

#include "dlockctl/host/job_units.h"
#include "cron.h"
#include "env_file.h"

/* Returns NULL, or what is wrong with the line. ret_job->name is NULL for a comment, a variable or an empty line. */
static const char *parse_line(struct crontab *file, const char *line, struct job_setup *ret_job)
{
        const char *problem = crontab_read_line(file, line, ret_job);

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
        struct apply_step step = { .setup = *job, .place = place, .env_path = env_file_path(job->name) };

        if (wanted->count == LIMIT_JOBS)
                tool_die(EXIT_USAGE, "too many jobs: a cluster takes up to %d", LIMIT_JOBS);

        /* The options of "job apply" itself are the defaults for each job. */
        if (!step.setup.options.servers)
                step.setup.options.servers = tool->servers ?: getenv("DLOCK_SERVER");
        if (options->exact_name)
                step.setup.options.exact_name = true;

        apply_steps_append(wanted, &step);
}

bool apply_read_file(const struct tool *tool, const char *path, struct apply_steps *wanted)
{
        const struct job_options *options = tool->options;
        struct crontab file = { .rest = cron_load(path), .user = options->user };
        bool has_text = false;
        bool is_valid = true;

        for (const char *line = crontab_next_line(&file); line; line = crontab_next_line(&file)) {
                const char *place = phrase("%s, line %u", path, file.number);
                struct job_setup job;

                if (line[strspn(line, " \t")] != '\0')
                        has_text = true;

                const char *problem = parse_line(&file, line, &job);
                if (problem) {
                        tool_warn("%s: %s", place, problem);
                        is_valid = false;
                } else if (job.name) {
                        add_step(tool, &job, place, wanted);
                }
        }

        /* A pipe is empty if its first command has failed. That must not remove all jobs. */
        if (!has_text) {
                tool_warn("%s is empty; if it is to have no jobs, put a comment into it", path);
                return false;
        }

        return is_valid;
}

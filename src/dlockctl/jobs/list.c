/* list.c - dlockctl jobs: the table of all jobs, and the runs of one job. */
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "dlockctl/table.h"
#include "jobs.h"
#include "report/jobs_json.h"

const char jobs_details[] =
        "\n"
        "A job is a lock that run takes with --every, --once-per or --once-for. Shows\n"
        "when and where each job last ran, and how it ended. With the name of a JOB,\n"
        "shows its last 30 runs, where its output is, and how to repeat it.\n"
        "A job with --every TIME is late after 9/8 of TIME without a success.\n"
        "\n"
        "  --check                 exit with 1 if a job is late\n"
        "  --alarm                 tell the programs in /etc/dlock/alarm.d when jobs are\n"
        "                          late, and when all is well again; dlock-alarm.timer\n"
        "                          does this\n"
        "\n"
        "--json: job, token, host, unit, since_wall_ms, took_ms, result, status, late,\n"
        "expect_ms, succeeded_wall_ms, runs.\n";

struct listing {
        const struct tool *tool;
        const char *name; /* NULL: all jobs */
        struct table table;
        size_t count, late;
};

int jobs_read(const struct tool *tool, const char *name, bool consistent,
              void (*each)(const struct job *job, void *data), void *data)
{
        struct dlock_answer answer;
        int code;

        if (jobs_ask(tool->dlock, name, consistent, each, data, &answer) < 0)
                return tool_call_failed(tool);
        code = tool_outcome(&answer);
        return code == EXIT_NO ? EXIT_YES : code;
}

static const char *host_of(const struct job_run *run)
{
        return *run->host ? run->host : "-";
}

/* --- one job --- */

static void print_runs(const struct job *job)
{
        static const char *const titles[] = { "RUN", "STARTED", "ON", "TOOK", "RESULT", NULL };
        struct table table = { .titles = titles, .whole = 2 };
        char token[24], since[JOBS_WORDS_SIZE], took[JOBS_WORDS_SIZE], result[JOBS_WORDS_SIZE];

        for (const struct job_run *run = job->runs; run < job->runs + job->run_count; run++) {
                (void)snprintf(token, sizeof(token), "%" PRIu64, run->token);
                table_add(&table,
                          (const char *const[]){ token, tool_time(run->since_wall_ms, since), host_of(run),
                                                 jobs_took(run->took_ms, took), jobs_result(job, run, result) });
        }
        table_print(&table, 0);
}

/* dlock does not keep the output. The unit of the last run tells where it is. */
static void print_output(const struct job *job)
{
        const char *suffix = strrchr(job->unit, '.');
        char line[2 * JOBS_QUOTED_SIZE] = "Output: ", unit[JOBS_QUOTED_SIZE], since[JOBS_WORDS_SIZE];

        if (*job->runs[0].host)
                text_add(line, sizeof(line), "on %s, ", job->runs[0].host);
        if (strcmp(job->unit, "cron.service") == 0)
                text_add(line, sizeof(line), "in the mail from cron, unless the crontab redirects it");
        else if (suffix && strcmp(suffix, ".service") == 0)
                text_add(line, sizeof(line), "journalctl -u %s --since '%s'", jobs_quote(job->unit, unit),
                         tool_time(job->runs[0].since_wall_ms, since));
        else
                text_add(line, sizeof(line), "in the terminal or script that started it");
        tool_print_line(line);
}

static void print_job(const struct job *job)
{
        char line[2 * JOBS_QUOTED_SIZE], name[JOBS_QUOTED_SIZE], span[JOBS_WORDS_SIZE], interval[JOBS_WORDS_SIZE];

        print_runs(job);
        if (job->late)
                (void)printf("Late: no success for %s, expected every %s\n", jobs_span(job->unsuccessful_ms, span),
                             jobs_interval(job->expect_ms, interval));
        if (*job->note) {
                (void)printf("%s: ", job->once_for ? "For" : "Note");
                tool_print_line(job->note);
        }
        print_output(job);
        (void)snprintf(line, sizeof(line), "Repeat: dlockctl reset-period %s, then start it on any host",
                       jobs_quote(job->name, name));
        tool_print_line(line);
}

/* --- all jobs --- */

static void add_row(struct table *table, const struct job *job)
{
        const struct job_run *run = &job->runs[0];
        char when[JOBS_WORDS_SIZE], took[JOBS_WORDS_SIZE], result[JOBS_WORDS_SIZE + sizeof("; late")];
        const char *since = run->result == JOB_RUNS ? "now" : jobs_when(run->since_wall_ms, when);

        (void)jobs_result(job, run, result);
        if (job->late)
                text_add(result, sizeof(result), "; late");
        table_add(table,
                  (const char *const[]){ job->name, since, host_of(run), jobs_took(run->took_ms, took), result });
}

static void on_job(const struct job *job, void *data)
{
        struct listing *listing = data;

        listing->count++;
        listing->late += job->late;
        if (listing->tool->json)
                tool_put_json(jobs_json(job));
        else if (listing->name)
                print_job(job);
        else
                add_row(&listing->table, job);
}

static void print_end(const struct listing *listing)
{
        struct dlock *dlock = listing->tool->dlock;
        struct dlock_answer answer;

        if (listing->count == 0)
                tool_print_line("No job has run yet. This makes one: dlockctl run --every 1d NAME -- COMMAND");
        if (dlock_status(dlock, &answer) == 0 && answer.outcome == DLOCK_YES && !*answer.status->leader)
                tool_print_line("No majority: this list may be old, and no job can begin now.");
}

int command_jobs(struct tool *tool, char **operands)
{
        static const char *const titles[] = { "JOB", "LAST RUN", "ON", "TOOK", "RESULT", NULL };
        struct listing listing = { .tool = tool, .name = operands[0], .table = { .titles = titles, .whole = 5 } };
        int code;

        if (tool->alarm && (listing.name || tool->check || tool->json))
                return tool_fail(EXIT_USAGE, "--alarm is about all jobs: expected no name, --check or --json with it");
        if (listing.name && !*listing.name)
                return tool_fail(EXIT_USAGE, "the name is empty: expected the name of a job, or none for all jobs");
        code = tool_open(tool);
        if (code)
                return code;
        if (tool->alarm)
                return jobs_alarm(tool);
        /* A node that is cut off must not tell a monitor that all is well. */
        code = jobs_read(tool, listing.name, tool->check, on_job, &listing);
        table_print(&listing.table, table_terminal_columns());
        if (code)
                return code;
        if (listing.name && listing.count == 0)
                return tool_fail(EXIT_NO, "%s: no run of such a job is known; dlockctl jobs lists all", listing.name);
        if (!tool->json)
                print_end(&listing);
        return tool->check && listing.late > 0 ? EXIT_NO : EXIT_YES;
}

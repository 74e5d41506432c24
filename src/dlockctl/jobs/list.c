/* list.c - dlockctl jobs: the table of all jobs, and the runs of one job. */
#include <inttypes.h>
#include <string.h>
#include <stdlib.h>
#include <time.h>

#include "base/alloc.h"
#include "base/fields.h"
#include "base/text.h"
#include "dlockctl/table.h"
#include "dlockctl/alarm/alarm.h"
#include "dlockctl/user_text.h"
#include "jobs.h"
#include "report/job_hosts.h"
#include "report/jobs_json.h"

/* A longer list is shown as a number. */
#define HOSTS_COLUMN_BYTES 20

struct options {
        bool check, alarm;
};

struct row {
        bool has_failed;
        char name[LIMIT_LOCK_NAME_BYTES + 1], schedule[DLOCK_SCHEDULE_MAX + 1], host[LIMIT_HOST_BYTES + 1];
        char next[JOBS_WORDS_SIZE], since[JOBS_WORDS_SIZE], took[JOBS_WORDS_SIZE], result[2 * JOBS_WORDS_SIZE];
        char hosts[JOBS_WORDS_SIZE];
        bool late;
};

struct listing {
        const struct tool *tool;
        const char *name; /* NULL: all jobs */
        struct row *rows;
        size_t count, capacity, late;
        bool has_schedules, shows_hosts;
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

int jobs_read_one(const struct tool *tool, const char *name, bool consistent, struct job *ret_job)
{
        *ret_job = (struct job){ .run_count = 0 };
        return jobs_read(tool, name, consistent, jobs_copy, ret_job);
}

static const char *host_of(const struct job_run *run)
{
        return *run->host ? run->host : "-";
}

/* The name of a user may need a request. */
static const char *describe_result(const struct job *job, const struct job_run *run, char text[JOBS_WORDS_SIZE])
{
        return jobs_result(job, run, job_run_is_foreign(job, run) ? user_text_name(run->user, run->host) : "", text);
}

/* --- one job --- */

/* A row for each due time, newest first. The last row also stands for those that times does not have.
 * missed UINT64_MAX: their number is not known. */
static void add_missed(struct table *table, const uint64_t *times, size_t count, uint64_t missed)
{
        char when[JOBS_WORDS_SIZE], result[JOBS_WORDS_SIZE];

        for (size_t i = count; i-- > 0;) {
                (void)snprintf(result, sizeof(result), "missed");
                if (i + 1 == count && missed == UINT64_MAX)
                        text_add(result, sizeof(result), ", and many more");
                else if (i + 1 == count && missed > count)
                        text_add(result, sizeof(result), ", and %" PRIu64 " more", missed - count);
                table_add(table, (const char *const[]){ "-", tool_time(times[i], when), "-", "-", result });
                table_mark_bad(table, 5);
        }
}

/* For a command that is typed on another host, which may be in another zone. */
static const char *format_utc(uint64_t wall_ms, char text[JOBS_WORDS_SIZE])
{
        struct tm parts = { .tm_mday = 1 };

        (void)gmtime_r(&(time_t){ (time_t)(wall_ms / 1000) }, &parts);
        (void)strftime(text, JOBS_WORDS_SIZE, "%F %T UTC", &parts);
        return text;
}

static void print_runs(const struct job *job)
{
        static const char *const titles[] = { "RUN", "STARTED", "ON", "TOOK", "RESULT", NULL };
        struct table table = { .titles = titles, .whole = 2 };
        char token[24], since[JOBS_WORDS_SIZE], took[JOBS_WORDS_SIZE], result[JOBS_WORDS_SIZE];
        uint64_t times[JOBS_MISSED_MAX];
        size_t count = jobs_missed_times(job, times);

        add_missed(&table, times, count, count == JOBS_MISSED_MAX ? UINT64_MAX : count);
        if (count == 0 && job->run_count == 0)
                tool_print_line("No run yet.");
        for (const struct job_run *run = job->runs; run < job->runs + job->run_count; run++) {
                (void)snprintf(token, sizeof(token), "%" PRIu64, run->token);
                table_add(&table,
                          (const char *const[]){ token, tool_time(run->since_wall_ms, since), host_of(run),
                                                 jobs_took(run->took_ms, took), describe_result(job, run, result) });
                if (job_run_has_failed(run))
                        table_mark_bad(&table, 5);
                add_missed(&table, times, jobs_missed_before(job, run, times), run->missed);
        }
        table_print(&table, 0);
}

static void print_output(const struct job *job)
{
        char line[2 * JOBS_QUOTED_SIZE] = "Output: ", unit[JOBS_QUOTED_SIZE], since[JOBS_WORDS_SIZE];

        if (*job->runs[0].host)
                text_add(line, sizeof(line), "on %s, ", job->runs[0].host);
        if (job_find_output(job) == JOB_IN_MAIL)
                text_add(line, sizeof(line), "in the mail from cron, unless the crontab redirects it");
        else if (job_find_output(job) == JOB_IN_JOURNAL)
                text_add(line, sizeof(line), "journalctl -u %s --since '%s'", jobs_quote(job->unit, unit),
                         format_utc(job->runs[0].since_wall_ms, since));
        else
                text_add(line, sizeof(line), "in the terminal or script that started it");
        tool_print_line(line);
}

static void print_schedule(const struct job *job)
{
        char line[2 * JOBS_QUOTED_SIZE] = "", words[JOBS_TROUBLE_SIZE];
        uint64_t next_wall_ms = jobs_next_wall_ms(job);

        text_add(line, sizeof(line), "Schedule: %s", job->schedule);
        if (job->due.is_paused)
                text_add(line, sizeof(line), ", paused since %s", jobs_when(job->paused_wall_ms, words));
        else if (job->due.may_repeat)
                text_add(line, sizeof(line), ", once more at its next start on any host");
        if (next_wall_ms != 0)
                text_add(line, sizeof(line), ", next %s", jobs_when(next_wall_ms, words));
        tool_print_line(line);
        if (!job->late)
                return;
        (void)snprintf(line, sizeof(line), "Trouble: %s %s", job->name, jobs_trouble(job, words));
        tool_print_line(line);
}

static void print_hosts(const struct job *job)
{
        char line[3 * JOBS_QUOTED_SIZE] = "", hosts[JOB_HOSTS_TEXT_SIZE], name[JOBS_QUOTED_SIZE];
        bool differ = job_hosts_differ_since(job, &(bool){ false }) != 0;
        size_t failures = 0;
        const struct job_run *broken = job_hosts_find_broken(job, &failures);

        if (job->host_count > 0)
                tool_print_line(text_add(line, sizeof(line), "Hosts: %s",
                                         differ ? job_hosts_describe(job, hosts) : job_hosts_list(job, false, hosts)));
        if (differ)
                tool_print_line(
                        "Trouble: its hosts differ. Give them one time zone, and repeat job add with one schedule");
        if (broken) {
                (void)snprintf(line, sizeof(line),
                               "Trouble: it failed in its last %zu runs on %s. Correct that, and repeat it there",
                               failures, broken->host);
                tool_print_line(line);
        }
        if (job->host_count > 0 && (differ || broken)) {
                (void)snprintf(line, sizeof(line), "If a host is gone: dlockctl job forget %s HOST",
                               jobs_quote(job->name, name));
                tool_print_line(line);
        }
}

static void print_advice(const struct job *job)
{
        char line[2 * JOBS_QUOTED_SIZE], name[JOBS_QUOTED_SIZE], command[JOBS_COMMAND_SIZE];

        (void)jobs_quote(job->name, name);
        if (job->due.is_paused)
                (void)snprintf(line, sizeof(line), "Resume: dlockctl job resume %s", name);
        else if (job->trouble == JOB_HANGS)
                (void)snprintf(line, sizeof(line), "Stop it: %s", jobs_break_command(name, command));
        else if (*job->schedule)
                (void)snprintf(line, sizeof(line), "%s: dlockctl job run %s", job->run_count ? "Repeat" : "Run now",
                               name);
        else if (job->expect_ms != 0 && job->period_left_ms == 0)
                (void)snprintf(
                        line, sizeof(line),
                        "Repeat: start it on any host. All hosts then skip it for %s, which may cancel its next run",
                        jobs_span(run_period_ms(RUN_EVERY, job->expect_ms), command));
        else
                (void)snprintf(line, sizeof(line), "Repeat: dlockctl reset-period %s, then start it on any host", name);
        tool_print_line(line);
}

static void print_job(const struct job *job)
{
        char span[JOBS_WORDS_SIZE], interval[JOBS_WORDS_SIZE];

        print_runs(job);
        if (*job->schedule)
                print_schedule(job);
        else if (job->late)
                (void)printf("Late: no success for %s, expected every %s\n", jobs_span(job->unsuccessful_ms, span),
                             jobs_interval(job->expect_ms, interval));
        print_hosts(job);
        if (job_find_killing_run(job))
                tool_print_line(
                        "Trouble: processes that it left behind were killed: see BACKGROUND TASKS in dlock-jobs(7)");
        if (*job->note) {
                (void)printf("%s: ", job->once_for ? "For" : "Note");
                tool_print_line(job->note);
        }
        if (job->run_count > 0)
                print_output(job);
        print_advice(job);
}

/* --- all jobs --- */

static void fill_hosts(char text[JOBS_WORDS_SIZE], const struct job *job)
{
        for (size_t i = 0; i < job->host_count; i++)
                text_add(text, JOBS_WORDS_SIZE, "%s%s", i > 0 ? "," : "", job->hosts[i].name);
        if (job->host_count == 0)
                text_add(text, JOBS_WORDS_SIZE, "-");
        if (job->host_count > 1 && strlen(text) > HOSTS_COLUMN_BYTES)
                (void)snprintf(text, JOBS_WORDS_SIZE, "%zu%s hosts", job->host_count,
                               job->host_count == LIMIT_JOB_HOSTS ? "+" : "");
        if (job_hosts_differ_since(job, &(bool){ false }) != 0)
                text_add(text, JOBS_WORDS_SIZE, " differ");
}

static void fill_row(struct row *row, const struct job *job)
{
        const struct job_run *run = job->runs;
        uint64_t next_wall_ms = jobs_next_wall_ms(job);
        char words[JOBS_WORDS_SIZE];

        *row = (struct row){ .next = "-", .since = "-", .took = "-", .result = "no run yet", .late = job->late };
        text_add(row->name, sizeof(row->name), "%s", job->name);
        text_add(row->host, sizeof(row->host), "%s", host_of(run));
        if (job->expect_ms != 0)
                text_add(row->schedule, sizeof(row->schedule), "every %s", jobs_interval(job->expect_ms, words));
        else
                text_add(row->schedule, sizeof(row->schedule), "%s", *job->schedule ? job->schedule : "-");
        fill_hosts(row->hosts, job);
        if (job->due.is_paused || (job->due.may_repeat && *job->schedule))
                (void)snprintf(row->next, sizeof(row->next), "%s", job->due.is_paused ? "paused" : "next start");
        else if (next_wall_ms != 0)
                (void)jobs_when(next_wall_ms, row->next);
        if (job->run_count > 0) {
                (void)snprintf(row->since, sizeof(row->since), "%s",
                               run->result == JOB_RUNS ? "now" : jobs_when(run->since_wall_ms, words));
                (void)jobs_took(run->took_ms, row->took);
                row->has_failed = job_run_has_failed(run);
                (void)describe_result(job, run, row->result);
        }
        if (job->trouble == JOB_MISSED)
                (void)snprintf(row->result, sizeof(row->result), "missed %s", jobs_missed(job, words));
        else if (job->late && (job->trouble != JOB_FAILING || job->due.is_running))
                text_add(row->result, sizeof(row->result), "; late");
}

static void add_rows(struct table *table, const struct listing *listing, bool late)
{
        for (const struct row *row = listing->rows; row < listing->rows + listing->count; row++) {
                const char *const all[] = { row->name, row->schedule, row->next,   row->since,
                                            row->host, row->took,     row->result, row->hosts };
                const char *const few[] = { row->name, row->since, row->host, row->took, row->result };

                if (row->late != late)
                        continue;
                table_add(table, listing->has_schedules ? all : few);
                if (late || row->has_failed)
                        table_mark_bad(table, table->whole);
        }
}

static void print_table(const struct listing *listing)
{
        static const char *const all[] = { "JOB", "SCHEDULE", "NEXT", "LAST RUN", "ON", "TOOK", "RESULT", NULL };
        static const char *const with_hosts[] = { "JOB",  "SCHEDULE", "NEXT",  "LAST RUN", "ON",
                                                  "TOOK", "RESULT",   "HOSTS", NULL };
        static const char *const few[] = { "JOB", "LAST RUN", "ON", "TOOK", "RESULT", NULL };
        struct table table = { .titles = listing->has_schedules ? all : few, .whole = listing->has_schedules ? 7 : 5 };

        if (listing->shows_hosts) {
                table.titles = with_hosts;
                table.spare[0] = 6;
        }
        add_rows(&table, listing, true);
        add_rows(&table, listing, false);
        table_print(&table, table_terminal_columns());
}

static void on_job(const struct job *job, void *data)
{
        struct listing *listing = data;

        if (job->is_hidden)
                return;
        if (listing->tool->json) {
                tool_put_json(jobs_json(job));
        } else if (listing->name) {
                print_job(job);
        } else {
                ARRAY_RESERVE(listing->rows, listing->capacity, listing->count + 1);
                fill_row(&listing->rows[listing->count], job);
        }
        listing->count++;
        listing->late += job->late;
        listing->has_schedules = listing->has_schedules || *job->schedule;
        /* Scripts keep the columns of version 1.2.0. */
        listing->shows_hosts = listing->shows_hosts || (job->host_count > 0 && isatty(STDOUT_FILENO));
}

static void print_end(const struct listing *listing)
{
        struct dlock *dlock = listing->tool->dlock;
        struct dlock_answer answer;

        if (listing->count == 0)
                tool_print_line("No job has run yet. This makes one: dlockctl job add NAME '30 2 * * *' -- COMMAND");
        if (dlock_status(dlock, &answer) == 0 && answer.outcome == DLOCK_YES && !*answer.status->leader)
                tool_print_line("No majority: this list may be old, and no job can begin now.");
}

static int command_jobs(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        struct listing listing = { .tool = tool, .name = operands[0] };
        int code;

        if (options->alarm && (listing.name || options->check || tool->json))
                return tool_fail(EXIT_USAGE, "--alarm is about all jobs: expected no name, --check or --json with it");
        if (listing.name && !*listing.name)
                return tool_fail(EXIT_USAGE, "the name is empty: expected the name of a job, or none for all jobs");
        if (options->alarm)
                return alarm_look(tool);
        code = tool_open(tool);
        if (code)
                return code;
        /* A node that is cut off must not tell a monitor that all is well. */
        code = jobs_read(tool, listing.name, options->check, on_job, &listing);
        if (listing.rows)
                print_table(&listing);
        free(listing.rows);
        if (code)
                return code;
        if (listing.name && listing.count == 0)
                return tool_fail(EXIT_NO, "%s: no run of such a job is known; dlockctl jobs lists all", listing.name);
        if (!tool->json)
                print_end(&listing);
        return options->check && listing.late > 0 ? EXIT_NO : EXIT_YES;
}

#define IN(member) VALUE_IN(struct options, member)
static const struct command_option option_table[] = {
        OPTION({ "check", VALUE_FLAG, IN(check) }, .help = "exit with 1 if a job is late"),
        OPTION({ "alarm", VALUE_FLAG, IN(alarm) },
               .help = "tell the programs in /etc/dlock/alarm.d which problems have begun or ended; dlock-alarm.timer "
                       "does this"),
};

const struct command jobs_command = {
        COMMAND("jobs", "[JOB]", 0, 1, "Show when and where jobs ran, and how they ended", command_jobs,
                .complete = { complete_jobs }),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "A job comes from job add, or from run with --at, --every, --once-per or\n"
                 "--once-for. Shows when and where each job last ran, and how it ended. Late\n"
                 "jobs come first. With the name of a JOB, shows its last 30 runs, the due times\n"
                 "that it missed, where its output is, and how to repeat it.\n"
                 "A job with a schedule is late when a run fails, hangs or does not begin.\n"
                 "A job with --every TIME is late after 9/8 of TIME without a success.\n",
        .notes = "--json: job, token, host, unit, since_wall_ms, took_ms, result, status, late,\n"
                 "expect_ms, succeeded_wall_ms, runs; with a schedule also schedule, trouble,\n"
                 "paused, repeats, hosts, hosts_differ, next_wall_ms, grace_ms.\n",
};

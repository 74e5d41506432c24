/* list_one.c - prints one job. list_one_print(), near the end, has the order of the lines.
 *
 * tool_say() prints one line. phrase() formats a string that nobody frees. */
#include "list_one.h"

#include <inttypes.h>
#include <time.h>

#include "base/fields.h"
#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "report/job_hosts.h"
#include "report/job_tables.h"
#include "units.h"

static bool has_schedule(const struct job *job)
{
        return job->schedule[0] != '\0';
}

bool list_hosts_differ(const struct job *job)
{
        bool ignored;

        return job_hosts_differ_since(job, &ignored) != 0;
}

const char *list_describe_result(const struct job *job, const struct job_run *run)
{
        const char *other_user = job_run_is_foreign(job, run) ? user_text_name(run->user, run->host) : "";

        return jobs_result(job, run, other_user);
}

/* --- the table of runs and missed due times, newest first --- */

enum { COLUMN_RUN = 1, COLUMN_STARTED, COLUMN_ON, COLUMN_TOOK, COLUMN_RESULT };

/* times has the oldest first. If it lacks some, newest_result says so. */
static void add_missed_rows(struct table *table, const uint64_t *times, size_t count, const char *newest_result)
{
        for (size_t left = count; left > 0; left--) {
                const char *result = left == count ? newest_result : "missed";
                const char *const cells[] = { "-", words_time(times[left - 1]), "-", "-", result };

                table_add(table, cells);
                table_mark_bad(table, COLUMN_RESULT);
        }
}

static void add_missed_since_last_run(struct table *table, const struct job *job)
{
        uint64_t times[JOBS_MISSED_MAX];
        const size_t count = jobs_missed_times(job, times);

        add_missed_rows(table, times, count, count == JOBS_MISSED_MAX ? "missed, and many more" : "missed");
}

static void add_missed_before_run(struct table *table, const struct job *job, const struct job_run *run)
{
        uint64_t times[JOBS_MISSED_MAX];
        const size_t count = jobs_missed_before(job, run, times);
        const bool is_count_unknown = run->missed == UINT64_MAX;

        if (is_count_unknown)
                add_missed_rows(table, times, count, "missed, and many more");
        else if (run->missed > count)
                add_missed_rows(table, times, count, phrase("missed, and %" PRIu64 " more", run->missed - count));
        else
                add_missed_rows(table, times, count, "missed");
}

static void add_run_row(struct table *table, const struct job *job, const struct job_run *run)
{
        const char *const cells[] = { phrase("%" PRIu64, run->token), words_time(run->since_wall_ms),
                                      table_or_dash(run->host), jobs_took(run->took_ms),
                                      list_describe_result(job, run) };

        table_add(table, cells);
        if (job_run_has_failed(run))
                table_mark_bad(table, COLUMN_RESULT);
}

static void print_runs(const struct job *job)
{
        static const char *const titles[] = { "RUN", "STARTED", "ON", "TOOK", "RESULT", NULL };
        struct table table = { .titles = titles };

        add_missed_since_last_run(&table, job);
        for (size_t i = 0; i < job->run_count; i++) {
                add_run_row(&table, job, &job->runs[i]);
                add_missed_before_run(&table, job, &job->runs[i]);
        }

        if (table.count == 0)
                tool_say("No run yet.");
        table_print(&table, /* columns= */ 0); /* in any width; this also frees the rows */
}

/* --- the lines below the table --- */

static void print_schedule(const struct job *job)
{
        uint64_t next_wall_ms = jobs_next_wall_ms(job);
        const char *next = next_wall_ms != 0 ? phrase(", next %s", jobs_when(next_wall_ms)) : "";

        if (job->due.is_paused)
                tool_say("Schedule: %s, paused since %s%s", job->schedule, jobs_when(job->paused_wall_ms), next);
        else if (job->due.may_repeat)
                tool_say("Schedule: %s, once more at its next start on any host%s", job->schedule, next);
        else
                tool_say("Schedule: %s%s", job->schedule, next);
        if (job->late)
                tool_say("Trouble: %s %s", job->name, jobs_trouble(job, job->late_reason));
}

static void print_hosts(const struct job *job)
{
        bool differ = list_hosts_differ(job);
        const struct broken_host broken = job_hosts_find_broken(job);

        if (job->host_count > 0)
                tool_say("Hosts: %s", differ ? job_hosts_describe(job) : job_hosts_list(job, /* only_timers= */ false));
        if (differ)
                tool_say("Trouble: its hosts differ. On each, repeat job add or job apply, and check the time zone");
        if (broken.first_failure)
                tool_say("Trouble: it failed in its last %zu runs on %s. Correct that, and repeat it there",
                         broken.failures, broken.first_failure->host);
        if (job->host_count > 0 && (differ || broken.first_failure))
                tool_say("If a host is gone: dlockctl job forget %s HOST", jobs_quote(job->name));
}

static void print_causes(const struct job *job)
{
        const struct job_run *killing = job_find_killing_run(job);
        const struct job_run *last = job_last_ended(job);

        if (killing) {
                const char *programs = killing->killed[0] != '\0' ? phrase(": %s", killing->killed) : "";

                tool_say("Trouble: processes that it left behind were killed%s. Work may have been cut off", programs);
                tool_say("If they do no work, give the job --ignore-leftovers: see BACKGROUND TASKS in dlock-jobs(7)");
                tool_say("This trouble stays listed at least until the next run");
        }
        if (last && last->was_rebooted)
                tool_say("Trouble: dlock-reboot waited no longer. Set window or patience in /etc/dlock/reboot.ini");
}

/* For a command that is typed on another host, which may be in another zone. */
static const char *format_utc(uint64_t wall_ms)
{
        struct tm parts = { .tm_mday = 1 };
        char text[64] = "";

        (void)gmtime_r(&(time_t){ (time_t)(wall_ms / 1000) }, &parts);
        (void)strftime(text, sizeof(text), "%F %T", &parts);
        return phrase("%s UTC", text);
}

static void print_where_output_is(const struct job *job)
{
        const struct job_run *last = &job->runs[0];
        const char *host = last->host[0] != '\0' ? phrase("on %s, ", last->host) : "";

        if (job_find_output(job) == JOB_IN_MAIL)
                tool_say("Output: %sin the mail from cron, unless the crontab redirects it", host);
        else if (job_find_output(job) == JOB_IN_JOURNAL)
                tool_say("Output: %sjournalctl -u %s --since '%s'", host, jobs_quote(job->unit),
                         format_utc(last->since_wall_ms));
        else
                tool_say("Output: %sin the terminal or script that started it", host);
}

static void print_advice(const struct job *job)
{
        if (job->due.is_paused)
                tool_say("Resume: dlockctl job resume %s", jobs_quote(job->name));
        else if (job->late_reason == JOB_HANGS)
                tool_say("Stop it: %s", jobs_break_command(job->name));
        else if (job_table_is_skipped_by_all(job))
                tool_say("It runs nowhere, because no host has what the cluster expects. Apply its table again: %s",
                         job_table_advise_apply(job->name, job_is_of_root(job)));
        else if (job_hosts_are_gone(job))
                tool_say("No host has it. Repeat its job add or job apply on a host, or end it: dlockctl job remove %s",
                         jobs_quote(job->name));
        else if (has_schedule(job))
                tool_say("%s: dlockctl job run %s", job->run_count > 0 ? "Repeat" : "Run now", jobs_quote(job->name));
        else if (job->expect_ms != 0 && job->period_left_ms == 0)
                tool_say("Repeat: start it on any host. All hosts then skip it for %s, which may cancel its next run",
                         jobs_span(run_period_ms(RUN_EVERY, job->expect_ms)));
        else
                tool_say("Repeat: dlockctl reset-period %s, then start it on any host", jobs_quote(job->name));
}

/* --- the whole job --- */

/* Returns false if this host lacks the job, or only root may read its command. */
static bool read_own_setup(const struct job *job, struct job_setup *ret_setup)
{
        if (!job_has_units(job->name) || units_try_read(job_unit_path(job->name, "service"), ret_setup) != UNITS_READ)
                return false;
        return ret_setup->command_error == 0;
}

void list_one_print(const struct job *job)
{
        struct job_setup own;

        print_runs(job);
        if (has_schedule(job))
                print_schedule(job);
        else if (job->late)
                tool_say("Late: no success for %s, expected every %s", jobs_span(job->unsuccessful_ms),
                         jobs_interval(job->expect_ms));
        if (read_own_setup(job, &own))
                tool_say("Command: as %s on this host: %s", own.user, own.line);
        print_hosts(job);
        print_causes(job);
        if (job->note[0] != '\0')
                tool_say("%s: %s", job->once_for ? "For" : "Note", job->note);
        if (job->run_count > 0)
                print_where_output_is(job);
        print_advice(job);
}

void list_one_print_json(const struct job *job)
{
        struct json_object *object = jobs_json(job);
        struct job_setup own;

        if (read_own_setup(job, &own))
                JSON_ADD(object, JSON_STRING("command", own.line), JSON_STRING("command_user", own.user));
        tool_put_json(object);
}

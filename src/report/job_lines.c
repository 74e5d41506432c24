#include "report/job_lines.h"

#include <assert.h>
#include <time.h>

#include "base/run.h"
#include "report/job_hosts.h"
#include "report/job_tables.h"
#include "report/job_words.h"

static bool has_schedule(const struct job *job)
{
        return job->schedule[0] != '\0';
}

static void add_command(struct job_lines *lines, const char *title, const char *before, const char *command,
                        const char *after)
{
        assert(lines->count < JOB_LINES_MAX);
        lines->all[lines->count++] = (struct job_line){ title, before, command, after };
}

static void add_text(struct job_lines *lines, const char *title, const char *text)
{
        add_command(lines, title, text, /* command= */ "", /* after= */ "");
}

static void add_schedule(struct job_lines *lines, const struct job *job)
{
        const uint64_t next_wall_ms = jobs_next_wall_ms(job);
        const char *service = job_hosts_find_service(job, /* except_host= */ "");
        char *text = phrase("%s", job->schedule);

        if (service)
                phrase_add(&text, " --with %s", service);
        if (job->due.is_paused)
                phrase_add(&text, ", %s", jobs_describe_pause(job));
        else if (job->due.may_repeat)
                phrase_add(&text, ", once more at its next start on any host");
        if (next_wall_ms != 0)
                phrase_add(&text, ", next %s", jobs_when(next_wall_ms));
        add_text(lines, "Schedule", text);
        if (!job->late)
                return;

        const char *trouble = phrase("%s %s", job->name, jobs_trouble(job, job->late_reason));

        if (service && job->late_reason == JOB_MISSED)
                add_command(lines, "Trouble", phrase("%s. It runs only where %s runs: ", trouble, service),
                            "dlockctl service", "");
        else
                add_text(lines, "Trouble", trouble);
}

static void add_lateness(struct job_lines *lines, const struct job *job)
{
        add_text(lines, "Late",
                 phrase("no success for %s, expected every %s", jobs_span(job->unsuccessful_ms),
                        jobs_interval(job->expect_ms)));
}

static void add_hosts(struct job_lines *lines, const struct job *job)
{
        const bool differ = job_hosts_differ(job);
        const struct broken_host broken = job_hosts_find_broken(job);

        if (job->host_count > 0)
                add_text(lines, "Hosts",
                         differ ? job_hosts_describe(job) : job_hosts_list(job, /* only_timers= */ false));
        if (differ)
                add_text(lines, "Trouble",
                         "its hosts differ. On each, repeat job add or job apply, and check the time zone");
        if (broken.first_failure)
                add_text(lines, "Trouble",
                         phrase("it failed in its last %zu runs on %s. Correct that%s", broken.failures,
                                broken.first_failure->host, job->is_task ? " replica" : ", and repeat it there"));
        if (job->host_count > 0 && (differ || broken.first_failure))
                add_command(lines, "If a host is gone", "",
                            phrase("dlockctl job forget %s HOST", jobs_quote(job->name)), "");
}

static void add_causes(struct job_lines *lines, const struct job *job)
{
        const struct job_run *killing = job_find_killing_run(job);
        const struct job_run *last = job_last_ended(job);

        if (killing) {
                const char *programs = killing->killed[0] != '\0' ? phrase(": %s", killing->killed) : "";

                add_text(lines, "Trouble",
                         phrase("processes that it left behind were killed%s. Work may have been cut off", programs));
                add_text(lines, "",
                         "If they do no work, give the job --ignore-leftovers: see BACKGROUND TASKS in dlock-jobs(7)");
                add_text(lines, "", "This trouble stays listed at least until the next run");
        }
        if (last && last->was_rebooted)
                add_text(lines, "Trouble",
                         "dlock-reboot waited no longer. Set window or patience in /etc/dlock/reboot.ini");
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

static void add_where_output_is(struct job_lines *lines, const struct job *job)
{
        const struct job_run *last = &job->runs[0];
        const char *host = last->host[0] != '\0' ? phrase("on %s, ", last->host) : "";

        switch (job_find_output(job)) {
        case JOB_IN_MAIL:
                add_text(lines, "Output", phrase("%sin the mail from cron, unless the crontab redirects it", host));
                break;
        case JOB_IN_JOURNAL:
                add_command(
                        lines, "Output", host,
                        phrase("journalctl -u %s --since '%s'", jobs_quote(job->unit), format_utc(last->since_wall_ms)),
                        "");
                break;
        case JOB_IN_APPLICATION:
                add_text(lines, "Output", phrase("%sin the log of its application", host));
                break;
        case JOB_IN_TERMINAL:
                add_text(lines, "Output", phrase("%sin the terminal or script that started it", host));
                break;
        }
}

/* "job run" starts the service of a job. A job from "run --at" has none, and only its crontab knows its command. */
static void add_advice(struct job_lines *lines, const struct job *job)
{
        const char *word = jobs_quote(job->name);
        const char *repeat = job->run_count > 0 ? "Repeat" : "Run now";
        const char *reset = phrase("dlockctl reset-period %s", word);

        if (job->due.is_paused)
                add_command(lines, "Resume", "", phrase("dlockctl job resume %s", word), "");
        else if (job->late_reason == JOB_HANGS)
                add_command(lines, "Stop it", "", jobs_break_command(job->name), "");
        else if (job_table_is_skipped_by_all(job))
                add_command(lines, "",
                            "It runs nowhere, because no host has what the cluster expects. Apply its table again: ",
                            job_table_advise_apply(job->name, job_is_of_root(job)), "");
        else if (job_hosts_are_gone(job))
                add_command(lines, "", "No host has it. Repeat its job add or job apply on a host, or end it: ",
                            phrase("dlockctl job remove %s", word), "");
        else if (has_schedule(job) && job_hosts_have_timer(job))
                add_command(lines, repeat, "", phrase("dlockctl job run %s", word), "");
        else if (has_schedule(job))
                add_command(lines, repeat, "", reset, ", then type its run --at command, as in its crontab line");
        else if (job->expect_ms != 0 && job->period_left_ms == 0)
                add_text(lines, "Repeat",
                         phrase("start it on any host. All hosts then skip it for %s, which may cancel its next run",
                                jobs_span(run_period_ms(RUN_EVERY, job->expect_ms))));
        else
                add_command(lines, "Repeat", "", reset, ", then start it on any host");
}

static void add_advice_for_task(struct job_lines *lines, const struct job *job)
{
        const char *word = jobs_quote(job->name);

        if (job->due.is_running && job->late)
                add_command(lines, "If it hangs", "", jobs_break_command(job->name), "");
        else if (job->due.is_running)
                add_text(lines, "Task", "a replica of its application runs it now, and the others skip it");
        else if (job->period_left_ms == 0)
                add_text(lines, "Task", "only its application can run it. The next replica that tries it does");
        else
                add_command(lines, "Task",
                            phrase("only its application can run it, which skips it for %s more. To end that: ",
                                   jobs_span(job->period_left_ms)),
                            phrase("dlockctl reset-period %s", word), "");
        add_command(lines, "Retire", "take it out of all replicas, then: ", phrase("dlockctl job remove %s", word), "");
}

struct job_lines job_lines_make(const struct job *job, const char *own_command)
{
        struct job_lines lines = { 0 };

        if (has_schedule(job))
                add_schedule(&lines, job);
        else if (job->late)
                add_lateness(&lines, job);
        if (own_command)
                add_text(&lines, "Command", own_command);
        add_hosts(&lines, job);
        add_causes(&lines, job);
        if (job->note[0] != '\0')
                add_text(&lines, job->once_for ? "For" : "Note", phrase("%s", job->note));
        if (job->run_count > 0)
                add_where_output_is(&lines, job);
        if (job->is_task)
                add_advice_for_task(&lines, job);
        else
                add_advice(&lines, job);
        return lines;
}

const char *job_line_join(const struct job_line *line)
{
        const char *colon = line->title[0] != '\0' ? ": " : "";

        return phrase("%s%s%s%s%s", line->title, colon, line->before, line->command, line->after);
}

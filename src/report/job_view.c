#include "report/job_view.h"

#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "report/job_hosts.h"
#include "report/job_tables.h"

/* A longer list is shown as a number. */
#define HOSTS_COLUMN_BYTES 20

static const char *or_dash(const char *text)
{
        return text[0] != '\0' ? phrase("%s", text) : "-";
}

static const char *describe_run(const struct job *job, const struct job_run *run, job_user_namer *name_user)
{
        const char *other_user = job_run_is_foreign(job, run) ? name_user(run->user, run->host) : "";

        return jobs_result(job, run, other_user);
}

/* --- the row of a job --- */

static const char *describe_schedule(const struct job *job)
{
        /* expect_ms is the TIME of "run --every". */
        if (job->expect_ms != 0)
                return phrase("every %s", jobs_interval(job->expect_ms));

        return or_dash(job->schedule);
}

static const char *describe_next_run(const struct job *job)
{
        if (job->due.is_paused)
                return "paused";
        if (job->due.may_repeat && job->schedule[0] != '\0')
                return "next start";

        const uint64_t next_wall_ms = jobs_next_wall_ms(job);
        return next_wall_ms != 0 ? jobs_when(next_wall_ms) : "-";
}

/* Returns "web1,web2", or "5 hosts". */
static const char *describe_hosts(const struct job *job)
{
        if (job->host_count == 0)
                return "-";

        char *names = phrase("%s", job->hosts[0].name);
        for (size_t i = 1; i < job->host_count; i++)
                phrase_add(&names, ",%s", job->hosts[i].name);

        if (job->host_count == 1 || strlen(names) <= HOSTS_COLUMN_BYTES)
                return names;
        /* The cluster records no more hosts than this. */
        if (job->host_count == LIMIT_JOB_HOSTS)
                return phrase("%zu+ hosts", job->host_count);
        return phrase("%zu hosts", job->host_count);
}

/* The first word gives the worst news, so the text of a late job never begins with "ok". */
static const char *describe_result(const struct job *job, job_user_namer *name_user)
{
        if (job->late_reason == JOB_MISSED)
                return phrase("missed %s", jobs_missed(job));

        const struct job_run *last = &job->runs[0];
        const char *result = job->run_count > 0 ? describe_run(job, last, name_user) : "no run yet";
        const bool has_failed = job->run_count > 0 && job_run_has_failed(last);
        const bool result_says_why = job->late_reason == JOB_FAILING && !job->due.is_running;

        if (job->late && !result_says_why) {
                if (has_failed)
                        return phrase("%s; late", result);
                if (job->run_count > 0 && last->result == JOB_OK)
                        return phrase("late; last run %s", result);
                return phrase("late; %s", result);
        }
        if (job_table_is_skipped_by_all(job))
                return phrase("%s; runs nowhere", result);
        if (job->condition == JOB_FAILING && job->due.is_running)
                return phrase("%s; the last run failed", result);
        return result;
}

static enum job_mark choose_mark(const struct job *job)
{
        if (job->due.is_paused)
                return JOB_MARK_IDLE;
        if (job->condition == JOB_FAILING)
                return JOB_MARK_FAILED;
        if (job->late)
                return JOB_MARK_LATE;
        if (job_hosts_differ(job) || job_table_is_skipped_by_all(job) || job_find_killing_run(job))
                return JOB_MARK_FAULTY;
        if (job->run_count == 0 || job_run_has_failed(&job->runs[0]))
                return JOB_MARK_IDLE;
        return JOB_MARK_GOOD;
}

const char *job_mark_name(enum job_mark mark)
{
        static const char *const names[] = {
                [JOB_MARK_GOOD] = "good", [JOB_MARK_IDLE] = "idle",     [JOB_MARK_FAULTY] = "faulty",
                [JOB_MARK_LATE] = "late", [JOB_MARK_FAILED] = "failed",
        };

        return names[mark];
}

struct job_row job_view_row(const struct job *job, job_user_namer *name_user)
{
        const struct job_run *last = &job->runs[0]; /* it says nothing if the job has never run */
        struct job_row row = {
                .name = phrase("%s", job->name),
                .schedule = describe_schedule(job),
                .next = describe_next_run(job),
                .hosts = describe_hosts(job),
                .started = "-",
                .host = or_dash(last->host),
                .took = "-",
                .result = describe_result(job, name_user),
                .mark = choose_mark(job),
        };

        if (job_hosts_differ(job))
                row.hosts = phrase("%s differ", row.hosts);
        if (job->run_count > 0) {
                row.started = last->result == JOB_RUNS ? "now" : jobs_when(last->since_wall_ms);
                row.took = jobs_took(last->took_ms);
        }

        return row;
}

/* --- the runs and the missed due times --- */

struct run_reader {
        void (*add)(const struct job_run_row *row, void *data);
        void *data;
};

/* times has the oldest first. If it lacks some, newest_result says so. */
static void add_missed_rows(struct run_reader reader, const uint64_t *times, size_t count, const char *newest_result)
{
        for (size_t left = count; left > 0; left--) {
                const struct job_run_row row = {
                        .token = "-",
                        .started = words_time(times[left - 1]),
                        .host = "-",
                        .took = "-",
                        .result = left == count ? newest_result : "missed",
                };

                reader.add(&row, reader.data);
        }
}

static void add_missed_since_last_run(struct run_reader reader, const struct job *job)
{
        uint64_t times[JOBS_MISSED_MAX];
        const size_t count = jobs_missed_times(job, times);

        add_missed_rows(reader, times, count, count == JOBS_MISSED_MAX ? "missed, and many more" : "missed");
}

static void add_missed_before_run(struct run_reader reader, const struct job *job, const struct job_run *run)
{
        uint64_t times[JOBS_MISSED_MAX];
        const size_t count = jobs_missed_before(job, run, times);
        const bool is_count_unknown = run->missed == UINT64_MAX;

        if (is_count_unknown)
                add_missed_rows(reader, times, count, "missed, and many more");
        else if (run->missed > count)
                add_missed_rows(reader, times, count, phrase("missed, and %" PRIu64 " more", run->missed - count));
        else
                add_missed_rows(reader, times, count, "missed");
}

void job_view_runs(const struct job *job, job_user_namer *name_user,
                   void (*add)(const struct job_run_row *row, void *data), void *data)
{
        const struct run_reader reader = { .add = add, .data = data };

        add_missed_since_last_run(reader, job);
        for (const struct job_run *run = job->runs; run < job->runs + job->run_count; run++) {
                const struct job_run_row row = {
                        .run = run,
                        .token = phrase("%" PRIu64, run->token),
                        .started = words_time(run->since_wall_ms),
                        .host = or_dash(run->host),
                        .took = jobs_took(run->took_ms),
                        .result = describe_run(job, run, name_user),
                };

                add(&row, data);
                add_missed_before_run(reader, job, run);
        }
}

#include "job_words.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/text.h"

#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

static const struct unit {
        uint64_t ms;
        const char *one, *several;
} units[] = {
        { DAY_MS, "day", "days" },
        { HOUR_MS, "hour", "hours" },
        { MINUTE_MS, "minute", "min" },
        { SECOND_MS, "second", "s" },
};

const char *tool_duration(uint64_t ms, char buffer[48])
{
        uint64_t s = ms / 1000;

        if (ms < 10000)
                (void)snprintf(buffer, 48, "%" PRIu64 ".%01" PRIu64 " s", s, ms % 1000 / 100);
        else if (s < 120)
                (void)snprintf(buffer, 48, "%" PRIu64 " s", s);
        else if (s < 600 && s % 60 != 0)
                (void)snprintf(buffer, 48, "%" PRIu64 " min %" PRIu64 " s", s / 60, s % 60);
        else if (s < 7200)
                (void)snprintf(buffer, 48, "%" PRIu64 " min", s / 60);
        else if (s < 172800)
                (void)snprintf(buffer, 48, "%" PRIu64 " h %" PRIu64 " min", s / 3600, s / 60 % 60);
        else
                (void)snprintf(buffer, 48, "%" PRIu64 " d %" PRIu64 " h", s / 86400, s / 3600 % 24);
        return buffer;
}

/* Returns the number of the local day, counted from 1970; -1: the time has no date. */
static int64_t find_day(uint64_t wall_ms, struct tm *ret_parts)
{
        time_t seconds = (time_t)(wall_ms / SECOND_MS);

        if (!localtime_r(&seconds, ret_parts))
                return -1;
        return ((int64_t)seconds + ret_parts->tm_gmtoff) / (int64_t)(DAY_MS / SECOND_MS);
}

const char *jobs_when(uint64_t wall_ms, char buffer[JOBS_WORDS_SIZE])
{
        struct tm parts, now;
        int64_t day = find_day(wall_ms, &parts), ago = find_day(clock_wall_ms(), &now) - day;

        if (day < 0)
                (void)snprintf(buffer, JOBS_WORDS_SIZE, "-");
        else if (ago == 0)
                (void)strftime(buffer, JOBS_WORDS_SIZE, "today %R", &parts);
        else if (ago == 1)
                (void)strftime(buffer, JOBS_WORDS_SIZE, "yesterday %R", &parts);
        else if (ago == -1)
                (void)strftime(buffer, JOBS_WORDS_SIZE, "tomorrow %R", &parts);
        else if (ago > -7 && ago < 7)
                (void)strftime(buffer, JOBS_WORDS_SIZE, "%A %R", &parts);
        else
                (void)strftime(buffer, JOBS_WORDS_SIZE, "%F %R", &parts);
        return buffer;
}

static const char *format_count(uint64_t ms, const struct unit *unit, char buffer[JOBS_WORDS_SIZE])
{
        (void)snprintf(buffer, JOBS_WORDS_SIZE, "%" PRIu64 " %s", ms / unit->ms, unit->several);
        return buffer;
}

const char *jobs_span(uint64_t ms, char buffer[JOBS_WORDS_SIZE])
{
        size_t i = 0;

        while (i + 1 < ARRAY_SIZE(units) && ms < 2 * units[i].ms)
                i++;
        return format_count(ms, &units[i], buffer);
}

const char *jobs_took(int64_t ms, char buffer[JOBS_WORDS_SIZE])
{
        if (ms < 0) {
                (void)snprintf(buffer, JOBS_WORDS_SIZE, "-");
                return buffer;
        }
        if ((uint64_t)ms < SECOND_MS || (uint64_t)ms >= 2 * HOUR_MS)
                return tool_duration((uint64_t)ms, buffer);
        return jobs_span((uint64_t)ms, buffer);
}

const char *jobs_interval(uint64_t ms, char buffer[JOBS_WORDS_SIZE])
{
        for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
                if (ms == units[i].ms) {
                        (void)snprintf(buffer, JOBS_WORDS_SIZE, "%s", units[i].one);
                        return buffer;
                }
                if (ms % units[i].ms == 0)
                        return format_count(ms, &units[i], buffer);
        }
        return tool_duration(ms, buffer);
}

const char *jobs_signal(const struct job_run *run, char buffer[JOBS_WORDS_SIZE])
{
        *buffer = 0;
        if (run->signal == 0)
                return buffer;
        if (sigabbrev_np(run->signal))
                return text_add(buffer, JOBS_WORDS_SIZE, "SIG%s", sigabbrev_np(run->signal));
        return text_add(buffer, JOBS_WORDS_SIZE, "signal %d", run->signal);
}

const char *jobs_status(const struct job_run *run, char buffer[JOBS_WORDS_SIZE])
{
        char name[JOBS_WORDS_SIZE];

        (void)snprintf(buffer, JOBS_WORDS_SIZE, "status %d", run->status);
        if (run->signal != 0)
                text_add(buffer, JOBS_WORDS_SIZE, " (%s)", jobs_signal(run, name));
        return buffer;
}

const char *jobs_result(const struct job *job, const struct job_run *run, const char *user,
                        char buffer[JOBS_WORDS_SIZE])
{
        char usual[JOBS_WORDS_SIZE], status[JOBS_WORDS_SIZE];

        (void)snprintf(buffer, JOBS_WORDS_SIZE, "%s", job_result_name(run->result));
        if (run->result == JOB_FAILED)
                text_add(buffer, JOBS_WORDS_SIZE, ", %s", jobs_status(run, status));
        if (run->has_killed_processes)
                text_add(buffer, JOBS_WORDS_SIZE, ", %s processes were killed", run->result == JOB_OK ? "but" : "and");
        if (run->result == JOB_RUNS && job->usual_ms > 0)
                text_add(buffer, JOBS_WORDS_SIZE, ", usually for %s", jobs_took((int64_t)job->usual_ms, usual));
        if (job_run_is_foreign(job, run))
                text_add(buffer, JOBS_WORDS_SIZE, ", by %s", user);
        return buffer;
}

const char *jobs_missed(const struct job *job, char buffer[JOBS_WORDS_SIZE])
{
        uint64_t times[JOBS_MISSED_MAX];
        size_t missed = jobs_missed_times(job, times);

        (void)jobs_when(job->due.next_wall_ms, buffer);
        if (missed == JOBS_MISSED_MAX)
                text_add(buffer, JOBS_WORDS_SIZE, " and many more");
        else if (missed > 1)
                text_add(buffer, JOBS_WORDS_SIZE, " and %zu more", missed - 1);
        return buffer;
}

const char *jobs_describe_trouble(const struct job *job, enum job_trouble trouble, char buffer[JOBS_TROUBLE_SIZE])
{
        const struct job_run *run = trouble == JOB_FAILING ? job_last_ended(job) : job->runs;
        const char *on = *run->host ? " on " : "";
        char words[JOBS_WORDS_SIZE];

        *buffer = 0;
        if (trouble == JOB_MISSED)
                return text_add(buffer, JOBS_TROUBLE_SIZE, "is late: no run for %s", jobs_missed(job, words));
        if (trouble == JOB_HANGS)
                return text_add(buffer, JOBS_TROUBLE_SIZE, "still runs%s%s", on, run->host);
        if (trouble != JOB_FAILING)
                return text_add(buffer, JOBS_TROUBLE_SIZE, "is late: no success for %s",
                                jobs_span(job->unsuccessful_ms, words));
        if (run->result == JOB_FAILED)
                return text_add(buffer, JOBS_TROUBLE_SIZE, "failed%s%s: %s", on, run->host, jobs_status(run, words));
        return text_add(buffer, JOBS_TROUBLE_SIZE, "was %s%s%s", job_result_name(run->result), on, run->host);
}

const char *jobs_trouble(const struct job *job, char buffer[JOBS_TROUBLE_SIZE])
{
        return jobs_describe_trouble(job, job->trouble, buffer);
}

const char *jobs_quote(const char *name, char buffer[JOBS_QUOTED_SIZE])
{
        static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_./:@%+,-";
        const char *quote = name[strspn(name, plain)] ? "'" : "";

        (void)snprintf(buffer, JOBS_QUOTED_SIZE, "%s%s", *name == '-' ? "-- " : "", quote);
        for (; *name; name++)
                text_add(buffer, JOBS_QUOTED_SIZE, "%s%c", *name == '\'' ? "'\\'" : "", *name);
        return text_add(buffer, JOBS_QUOTED_SIZE, "%s", quote);
}

const char *jobs_break_command(const char *quoted, char buffer[JOBS_COMMAND_SIZE])
{
        if (*quoted == '-')
                (void)snprintf(buffer, JOBS_COMMAND_SIZE, "dlockctl break --reason hung %s", quoted);
        else
                (void)snprintf(buffer, JOBS_COMMAND_SIZE, "dlockctl break %s --reason hung", quoted);
        return buffer;
}

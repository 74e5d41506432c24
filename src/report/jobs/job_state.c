#include "report/jobs/job_state.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "format/note.h"
#include "format/principal.h"
#include "format/rule.h"

/* A job may leave processes behind in only some of its runs, and the alarm checks only every 5 minutes. So such a run
 * is still reported for this time, although newer runs have followed. */
#define KILLS_KEPT_MS 1800000

size_t job_last_ended_index(const struct job *job)
{
        return job->due.is_running ? 1 : 0;
}

const struct job_run *job_last_ended(const struct job *job)
{
        const size_t last = job_last_ended_index(job);

        return last < job->run_count ? &job->runs[last] : NULL;
}

bool job_run_has_failed(const struct job_run *run)
{
        return run && run->result != JOB_OK && run->result != JOB_RUNS;
}

bool job_was_dismissed(const struct job *job)
{
        return job->unwatched_age_ms != 0;
}

/* --- late and failing jobs --- */

static bool is_start_overdue(const struct job *job)
{
        return job->age_ms >= job->due.next_age_ms + job->grace_ms;
}

/* A run that holds up the next one hangs once it has lasted for the grace. Any other run gets one day more. */
static bool present_run_hangs(const struct job *job)
{
        const uint64_t running_ms = (uint64_t)job->runs[0].took_ms;

        if (is_start_overdue(job))
                return running_ms >= job->grace_ms;
        return running_ms >= job->grace_ms + LIMIT_DUE_RUN_MS;
}

/* Some deadline of the job has passed. This finds out which: that for the start of the next run, for the end of the
 * present run, or for a success. */
static enum job_trouble find_late_reason(const struct job *job)
{
        if (job->schedule[0] == '\0')
                return JOB_NO_SUCCESS;
        if (!job->due.is_running && is_start_overdue(job))
                return JOB_MISSED;
        if (job->due.is_running && present_run_hangs(job))
                return JOB_HANGS;
        if (job_run_has_failed(job_last_ended(job)))
                return JOB_FAILING;
        return JOB_NO_SUCCESS;
}

static enum job_trouble find_condition(const struct job *job, enum job_trouble late_reason)
{
        /* may_repeat is true from a reset until the next run begins. */
        const bool was_reset_after_last_run = job_was_dismissed(job) && job->due.may_repeat;

        if (job->removed || job->due.is_paused)
                return JOB_WELL;
        /* A missed or hung run is newer than the last failure, so it comes first. */
        if (late_reason == JOB_MISSED || late_reason == JOB_HANGS)
                return late_reason;
        if (job_run_has_failed(job_last_ended(job)) && !was_reset_after_last_run)
                return JOB_FAILING;
        return late_reason;
}

static int compare_times(const void *a, const void *b)
{
        return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

/* Returns the median duration of the successful runs, or 0 if there is none. */
static uint64_t find_median_ms(const struct job *job)
{
        int64_t times[LIMIT_JOB_RUNS];
        size_t count = 0;

        for (size_t i = 0; i < job->run_count; i++)
                if (job->runs[i].result == JOB_OK)
                        times[count++] = job->runs[i].took_ms;
        qsort(times, count, sizeof(times[0]), compare_times);
        return count > 0 ? (uint64_t)times[count / 2] : 0;
}

/* The messages of the alarm are recorded as runs. Its first test alone should not make a job appear in lists. */
static bool is_only_alarm_test(const struct job *job)
{
        return job->run_count == 1 && text_after(job->name, RULE_ALARM) && text_after(job->note, NOTE_ALARM_TEST);
}

void job_judge(struct job *job)
{
        /* This comes first, because the functions below read it. */
        job->due.is_running = job->runs[0].result == JOB_RUNS;

        const bool has_deadline = job->late_age_ms != 0;
        job->late = has_deadline && job->age_ms >= job->late_age_ms;
        job->late_reason = job->late ? find_late_reason(job) : JOB_WELL;
        job->condition = find_condition(job, job->late_reason);
        job->is_hidden = job->removed || is_only_alarm_test(job);
        job->usual_ms = find_median_ms(job);

        /* The node counts a run as a failure until it has succeeded. For a run that still goes on, take back that
         * failure, and the backoff that would follow it. */
        if (job->due.is_running && job->failures > 0) {
                job->failures--;
                job->pause_left_ms = 0;
        }
}

bool job_has_recovered(const struct job *job)
{
        const struct job_run *ended = job_last_ended(job);

        return !job->removed && !job_was_dismissed(job) && ended && ended->result == JOB_OK;
}

uint64_t job_failing_since(const struct job *job)
{
        size_t first = job_last_ended_index(job);

        while (first + 1 < job->run_count && job->runs[first + 1].result != JOB_OK)
                first++;
        /* A lost run has the duration -1, so its start counts. */
        return job->runs[first].since_wall_ms + (uint64_t)MAX(job->runs[first].took_ms, INT64_C(0));
}

/* --- other facts about the runs --- */

const struct job_run *job_find_killing_run(const struct job *job)
{
        const size_t last = job_last_ended_index(job);

        for (size_t i = last; i < job->run_count; i++) {
                const struct job_run *run = &job->runs[i];
                /* If the next newer run has the same due time, somebody has repeated this run to try a repair. Then
                 * only the repeat counts. Without a schedule, all due times are 0, so only the last run counts. */
                const bool was_repeated = i > last && run->due_wall_ms == job->runs[i - 1].due_wall_ms;
                const bool is_too_old = run->since_wall_ms + KILLS_KEPT_MS < job->runs[last].since_wall_ms;

                if (was_repeated || is_too_old)
                        break;
                if (run->has_killed_processes)
                        return run;
        }
        return NULL;
}

static bool has_run_of_root(const struct job *job)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (principal_is_root(job->runs[i].user) && !job->runs[i].is_for_other_user)
                        return true;
        return false;
}

bool job_is_of_root(const struct job *job)
{
        return has_run_of_root(job) || principal_is_root(job->user);
}

bool job_run_is_foreign(const struct job *job, const struct job_run *run)
{
        return has_run_of_root(job) && !principal_is_root(run->user);
}

enum job_output job_find_output(const struct job *job)
{
        const char *suffix = strrchr(job->unit, '.');

        if (strcmp(job->unit, "cron.service") == 0)
                return JOB_IN_MAIL;
        return suffix && strcmp(suffix, ".service") == 0 ? JOB_IN_JOURNAL : JOB_IN_TERMINAL;
}

#include "report/job_state.h"

#include <stdlib.h>

#include "base/text.h"
#include "format/note.h"
#include "format/rule.h"

bool job_was_dismissed(const struct job *job)
{
        return job->unwatched_age_ms != 0;
}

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

/* The newest run decides. But one from below LEVEL_TASKS tells of a task only if it has reported its end. */
static bool is_task(const struct job *job)
{
        if (job->schedule[0] != '\0')
                return false;
        for (size_t i = 0; i < job->run_count; i++) {
                const struct job_run *run = &job->runs[i];
                const bool has_end = run->result != JOB_RUNS && run->result != JOB_LOST;

                if (run->is_of_task || has_end)
                        return run->is_of_task;
        }
        return false;
}

bool job_is_late(const struct job *job)
{
        const bool has_deadline = job->late_age_ms != 0;

        return has_deadline && job->age_ms >= job->late_age_ms;
}

bool job_is_hidden(const struct job *job)
{
        return job->removed || is_only_alarm_test(job);
}

void job_judge(struct job *job)
{
        /* This comes first, because the functions below read it. */
        job->due.is_running = job->runs[0].result == JOB_RUNS;

        job->late = job_is_late(job);
        job->late_reason = job->late ? find_late_reason(job) : JOB_WELL;
        job->condition = find_condition(job, job->late_reason);
        job->is_hidden = job_is_hidden(job);
        job->is_task = is_task(job);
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

bool job_is_done_for_word(const struct job *job)
{
        return job->once_for && job->period_left_ms > 0 && job->runs[0].result == JOB_OK;
}

#include "report/job_runs.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "format/principal.h"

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

uint64_t job_failing_since(const struct job *job)
{
        size_t first = job_last_ended_index(job);

        while (first + 1 < job->run_count && job->runs[first + 1].result != JOB_OK)
                first++;
        /* A lost run has the duration -1, so its start counts. */
        return job->runs[first].since_wall_ms + (uint64_t)MAX(job->runs[first].took_ms, INT64_C(0));
}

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

uint32_t job_user_uid(const char *user)
{
        return principal_uid(text_after(user, "guest ") ?: user);
}

const char *job_find_owner(const struct job *job)
{
        if (job->schedule[0] != '\0')
                return job->user;
        return has_run_of_root(job) ? PRINCIPAL_ROOT : job->runs[0].user;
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

        if (job->is_task)
                return JOB_IN_APPLICATION; /* the unit may be that of dlock-web */
        if (strcmp(job->unit, "cron.service") == 0)
                return JOB_IN_MAIL;
        return suffix && strcmp(suffix, ".service") == 0 ? JOB_IN_JOURNAL : JOB_IN_TERMINAL;
}

#include "report/job_reliability.h"

#include <string.h>

#include "base/fields.h"
#include "report/job_state.h"
#include "report/job_yield.h"

/* The numbers of the rules 1, 2 and 3 in the header. */
#define UNRELIABLE_FAILURES 5
#define UNRELIABLE_SERIES 3
#define RELIABLE_SUCCESSES 10

static size_t index_of(const struct job *job, const struct job_run *run)
{
        return (size_t)(run - job->runs);
}

static bool is_retry_of(const struct job *job, const struct job_run *later, const struct job_run *failure)
{
        /* With a schedule, a retry is for the same due time. */
        if (failure->due_wall_ms != 0)
                return later->due_wall_ms == failure->due_wall_ms;
        /* With "--every TIME", which sets expect_ms, it begins in the same period. */
        if (job->expect_ms != 0)
                return later->since_wall_ms < failure->since_wall_ms + run_period_ms(RUN_EVERY, job->expect_ms);
        return false;
}

static bool was_repaired_by_retry(const struct job *job, size_t failure)
{
        /* Only a job with --until-success is expected to need retries. */
        if (!job->until_success)
                return false;
        for (size_t later = 0; later < failure; later++)
                if (job->runs[later].result == JOB_OK && is_retry_of(job, &job->runs[later], &job->runs[failure]))
                        return true;
        return false;
}

static size_t count_unrepaired(const struct job *job)
{
        size_t count = 0;

        for (size_t i = job_last_ended_index(job); i < job->run_count; i++)
                if (job_run_has_failed(&job->runs[i]) && !was_repaired_by_retry(job, i))
                        count++;
        return count;
}

/* A host is "broken" while the job keeps failing there, and succeeds elsewhere. That is reported as a problem of its
 * own, so the failures of that host since it broke are excused: they begin no series. */
static bool is_excused(const struct job *job, size_t failure, const struct broken_host *broken)
{
        if (!broken->first_failure)
                return false;
        const bool is_since_it_broke = failure <= index_of(job, broken->first_failure);
        return is_since_it_broke && strcmp(job->runs[failure].host, broken->first_failure->host) == 0;
}

static size_t count_series(const struct job *job)
{
        const struct broken_host broken = job_hosts_find_broken(job);
        bool is_in_series = false;
        size_t count = 0;

        for (size_t i = 0; i < job->run_count; i++) {
                if (!job_run_has_failed(&job->runs[i])) {
                        is_in_series = false;
                } else if (!is_in_series && !is_excused(job, i, &broken)) {
                        is_in_series = true;
                        count++;
                }
        }
        return count;
}

/* Once a broken host is repaired, count_series no longer excuses its failures, but they are still stored.
 * This recognizes them: from the oldest failure to the newest, one host has always failed, and the others never. */
static bool is_outage_of_one_host(const struct job_failures *failures)
{
        for (const struct job_run *run = failures->newest; run <= failures->oldest; run++) {
                const bool is_on_that_host = strcmp(run->host, failures->newest->host) == 0;

                if (job_run_has_failed(run) != is_on_that_host)
                        return false;
        }
        return true;
}

/* Applies the five rules in their order. The job has at least one failure. */
static enum job_reliability judge_failures(const struct job *job, const struct job_failures *failures)
{
        const size_t unrepaired = count_unrepaired(job);
        const size_t successes_since = index_of(job, failures->newest) - job_last_ended_index(job);

        if (unrepaired < UNRELIABLE_FAILURES)
                return JOB_RELIABLE;
        if (count_series(job) < UNRELIABLE_SERIES)
                return JOB_RELIABLE;
        if (successes_since >= RELIABLE_SUCCESSES || job_was_dismissed(job))
                return JOB_RELIABLE;
        if (is_outage_of_one_host(failures))
                return JOB_RELIABLE;
        if (4 * unrepaired < failures->ended)
                return JOB_DOUBTFUL;
        return JOB_UNRELIABLE;
}

struct job_failures job_count_failures(const struct job *job)
{
        struct job_failures failures = { .reliability = JOB_RELIABLE };

        for (size_t i = job_last_ended_index(job); i < job->run_count; i++) {
                const struct job_run *run = &job->runs[i];

                failures.ended++;
                if (!job_run_has_failed(run))
                        continue;
                failures.failed++;
                if (!failures.newest)
                        failures.newest = run;
                failures.oldest = run;
        }
        if (failures.newest)
                failures.reliability = judge_failures(job, &failures);
        return failures;
}

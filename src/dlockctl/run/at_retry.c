#include "at_retry.h"

#include <signal.h>

#include "base/cleanup.h"

#define SECOND_TRY_MS UINT64_C(60000)
#define LATER_TRY_MS UINT64_C(180000)

/* A shutdown of its host ends a run by SIGTERM. */
static bool has_command_failed(const struct job_run *run)
{
        return run->result == JOB_FAILED && !run->was_rebooted && run->status != 128 + SIGTERM;
}

static uint64_t subtract_or_zero(uint64_t from, uint64_t amount)
{
        return from - MIN(from, amount);
}

static uint64_t choose_pause_ms(const struct job *job, uint64_t until_next_due_ms)
{
        /* A try that succeeds may take much longer than one that fails. */
        const uint64_t try_ms = MAX((uint64_t)job->runs[0].took_ms, job->usual_ms);
        const uint64_t tries_left = subtract_or_zero(LIMIT_JOB_FAILURES, job->due.tries);
        const uint64_t share_ms = subtract_or_zero(until_next_due_ms, tries_left * try_ms) / (tries_left + 1);

        return MIN(job->due.tries <= 1 ? SECOND_TRY_MS : LATER_TRY_MS, share_ms);
}

uint64_t at_retry_get_wait_ms(const struct job *job, const struct due_start *times)
{
        const struct job_run *run = &job->runs[0];

        if (job->run_count == 0 || !has_command_failed(run))
                return 0;

        const uint64_t failed_wall_ms = run->since_wall_ms + (uint64_t)run->took_ms;
        const uint64_t pause_ms = choose_pause_ms(job, subtract_or_zero(times->next_wall_ms, failed_wall_ms));

        /* The failure is dated by the leader's clock. If that is far ahead, the tries could miss their due time. */
        if (failed_wall_ms > times->now_wall_ms + pause_ms)
                return 0;
        return subtract_or_zero(failed_wall_ms + pause_ms, times->now_wall_ms);
}

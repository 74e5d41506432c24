#include "until_success.h"

#include <string.h>

#include "period.h"

/* The pause between two reads that the cluster does not answer. */
#define RETRY_PAUSE_MS 500

struct job_reading until_success_read_job(const struct start *start)
{
        const uint64_t patience_ms = start->plan->options->terms.wait_ms;
        const uint64_t began_at_ms = clock_boottime_ms();

        for (;;) {
                const struct job_reading reading = start_read_job(start, READ_CONSISTENT, LEASE_USUAL_TIMEOUT);
                const bool is_answered = reading.outcome != DLOCK_UNKNOWN && reading.outcome != DLOCK_UNREACHABLE;
                const bool is_time_over = clock_boottime_ms() - began_at_ms >= patience_ms;

                if (is_answered || is_time_over || start->lease->gives_up)
                        return reading;
                start->lease->pause(start->lease, RETRY_PAUSE_MS);
        }
}

/* Returns NULL if no run has succeeded. job->runs has the newest run first. */
static const struct job_run *find_last_success(const struct job *job)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (job->runs[i].result == JOB_OK)
                        return &job->runs[i];
        return NULL;
}

uint64_t until_success_get_last_token(const struct job *job)
{
        const struct job_run *success = find_last_success(job);

        return success ? success->token : 0;
}

/* Returns true if the last run was for the present period, or for this word of --once-for. */
static bool last_run_counts(const struct run_plan *plan, const struct job *job)
{
        const bool is_period_over = job->period_left_ms == 0;
        const bool has_begun_period = job->runs[0].token == job->period_token;

        if (is_period_over || !has_begun_period)
                return false;
        /* The record has the word of the last run as its note. */
        if (plan->options->once_for)
                return job->once_for && strcmp(job->note, plan->options->once_for) == 0;
        /* This start's own period may be shorter than the recorded one. Two hours after a run with --once-per 1d, that
         * run no longer counts for a start with --once-per 1h. */
        return job->period_passed_ms < plan->terms.period_ms;
}

/* Returns true if the run of this period has failed, or has not ended yet. */
static bool has_tried_without_success(const struct run_plan *plan, const struct job *job)
{
        return last_run_counts(plan, job) && job->runs[0].result != JOB_OK;
}

/* Returns the run that has done the work of this start, or NULL. */
static const struct job_run *find_valid_success(const struct run_plan *plan, const struct job *job,
                                                uint64_t earlier_success_token)
{
        const struct job_run *success = find_last_success(job);

        if (!success)
                return NULL;
        if (success == &job->runs[0] && last_run_counts(plan, job))
                return success;
        /* A run may outlast its period. Its success still counts for the hosts that waited for it. That is not so with
         * --once-for, because the run may have had another word. */
        if (success->token > earlier_success_token && !plan->options->once_for)
                return success;
        return NULL;
}

static struct conclusion conclude_done(const struct run_plan *plan, const struct job_run *success)
{
        const char *word = plan->options->once_for;
        const char *took = words_duration((uint64_t)success->took_ms);

        if (word)
                return conclusion_make(EXIT_SUCCESS, "%s: %s did it for %s, in %s", plan->label, success->host, word,
                                       took);
        return conclusion_make(EXIT_SUCCESS, "%s: %s did it, in %s", plan->label, success->host, took);
}

static struct conclusion conclude_failed_too_often(const struct run_plan *plan, const struct job *job)
{
        struct conclusion conclusion =
                conclusion_make(LEASE_EXIT_HELD,
                                "%s: not run: %u runs in a row failed, the last on %s; it may run again in %s, "
                                "or after dlockctl reset-period",
                                plan->label, job->failures, job->runs[0].host, words_duration(job->pause_left_ms));

        conclusion.is_routine = true; /* if dlock's alarm monitors the job, cron need not mail this */
        return conclusion;
}

struct step until_success_decide(const struct run_plan *plan, const struct job *job, uint64_t earlier_success_token)
{
        const struct job_run *success = find_valid_success(plan, job, earlier_success_token);

        if (success)
                return step_end(conclude_done(plan, success));
        /* After three failures in a row, the cluster allows no retry for pause_left_ms. */
        if (has_tried_without_success(plan, job) && job->pause_left_ms > 0)
                return step_end(conclude_failed_too_often(plan, job));
        return step_go();
}

struct step until_success_begin(const struct start *start, uint64_t token, uint64_t earlier_success_token)
{
        const struct run_plan *plan = start->plan;
        const enum period_rule rule =
                plan->options->once_for ? PERIOD_USED_BY_SUCCESS_FOR_WORD : PERIOD_USED_BY_SUCCESS;
        /* Another host may have run the job during the wait for the lock. */
        const struct job_reading reading = start_read_job(start, READ_LOCAL, LEASE_USUAL_TIMEOUT);

        if (reading.outcome != DLOCK_YES)
                return step_end(reading.failure);

        const struct step decision = until_success_decide(plan, &reading.job, earlier_success_token);

        if (decision.kind != STEP_GO)
                return decision;

        const struct step step = period_begin(start, token, rule);
        const bool is_skipped = step.kind == STEP_END && step.conclusion.code == EXIT_SUCCESS;

        /* By this node's clock, the pause after several failures is over, but the leader may still answer "too soon".
         * That must not count as a successful skip. */
        if (is_skipped && has_tried_without_success(plan, &reading.job))
                return step_end(
                        conclusion_make(LEASE_EXIT_HELD, "%s: not run: too many runs in a row failed", plan->label));
        return step;
}

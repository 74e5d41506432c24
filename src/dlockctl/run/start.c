#include "start.h"

struct conclusion start_conclude_not_run(const struct start *start, int code, const char *reason)
{
        return conclusion_make(code, "%s: nothing was run: %s", start->plan->label, reason);
}

static struct conclusion explain_failed_read(const struct start *start, const struct dlock_answer *answer)
{
        if (answer->outcome == DLOCK_UNREACHABLE)
                return conclusion_make(LEASE_EXIT_UNREACHABLE, "%s", answer->reason);
        if (answer->outcome == DLOCK_REJECTED)
                return start_conclude_not_run(start, LEASE_EXIT_FAILED, answer->reason);
        return start_conclude_not_run(start, LEASE_EXIT_UNKNOWN, answer->reason);
}

struct job_reading start_read_job(const struct start *start, enum job_read kind, uint32_t timeout_ms)
{
        struct dlock_request request = jobs_request(start->plan->lock, NULL);
        struct job_reading reading = { .outcome = DLOCK_NO };
        struct dlock_answer answer;

        request.consistent = kind == READ_CONSISTENT;
        request.timeout_ms = timeout_ms;
        if (lease_ask(start->lease, &request, &answer) < 0) {
                reading.failure = conclusion_make(LEASE_EXIT_FAILED, "%s", dlock_get_error(start->lease->dlock));
                return reading;
        }

        const char *text = answer.data;

        reading.outcome = answer.outcome;
        reading.lacks_leader = waiting_find_trouble(&answer) != NULL;
        if (!jobs_next(&text, &reading.job))
                reading.job = (struct job){ .run_count = 0 };
        if (answer.outcome != DLOCK_YES)
                reading.failure = explain_failed_read(start, &answer);
        return reading;
}

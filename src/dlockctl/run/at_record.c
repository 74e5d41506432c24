#include "at_record.h"

#include "base/cleanup.h"
#include "name_conflict.h"
#include "report/job_tables.h"

/* Limits the work after a very long outage. */
#define MISSED_COUNT_MAX 100000

/* Counts the due times before the latest one that have had no run, by walking back through the schedule. */
static uint32_t count_missed(const struct calendar *calendar, const struct due_check *check)
{
        const uint64_t first_missed_ms = due_missed_from(&check->job.due, &check->times, check->job.age_ms);
        int64_t due_s = (int64_t)(check->times.before_wall_ms / 1000);
        uint32_t count = 0;

        while (due_s > 0 && 1000 * (uint64_t)due_s >= first_missed_ms && count < MISSED_COUNT_MAX) {
                count++;
                due_s = calendar_latest(calendar, due_s - 1);
        }
        return count;
}

static bool has_missed_times_to_report(const struct calendar *calendar, const struct due_check *check)
{
        /* Only the first run for a due time reports them. And of a removed job, no runs were expected. */
        if (check->verdict != DUE_FIRST || check->job.removed)
                return false;
        return count_missed(calendar, check) > 0;
}

static struct step send_run(const struct start *start, uint64_t token, const struct dlock_due *due)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_DUE,
                .lock = start->plan->lock,
                .token = token,
                .due = due,
        };
        struct dlock_answer answer;

        if (lease_ask(start->lease, &request, &answer) < 0)
                return step_end(start_conclude_not_run(start, LEASE_EXIT_FAILED, dlock_get_error(start->lease->dlock)));
        if (answer.outcome == DLOCK_REJECTED)
                return step_end(start_conclude_not_run(start, LEASE_EXIT_FAILED, answer.reason));
        if (answer.cause == DLOCK_CAUSE_TOO_SOON) {
                const struct conclusion conflict =
                        name_conflict_check_period(start, conclusion_without_text(EXIT_SUCCESS));

                if (conflict.code != EXIT_SUCCESS)
                        return step_end(conflict);
        }
        /* After a no or an outage, the next attempt finds out whether the job is still due. */
        if (answer.outcome != DLOCK_YES)
                return step_again(start_conclude_not_run(start, LEASE_EXIT_UNKNOWN, answer.reason));
        return step_go();
}

struct step at_record_run(struct due_checker *checker, uint64_t token)
{
        PHRASE_SCOPE; /* frees the temporary strings on return */
        const struct start *start = checker->start;
        const struct schedule *schedule = &start->plan->schedule;
        struct due_check check;
        /* Another host may have run the job between the last check and the grant of the lock. */
        struct step step = at_check_due(checker, &check);

        if (step.kind != STEP_GO)
                return step;

        struct dlock_due due = schedule_describe(schedule, DLOCK_DUE_RUN, &check.times);

        /* The nodes compare schedules as texts, and a named table keeps its first spelling. */
        if (job_is_in_table(&check.job))
                due.schedule = phrase("%s", check.job.schedule);

        /* The count depends on the cluster's own clock (age_ms), which a node that has just started only estimates. So
         * it is taken after a consistent read, which has the leader's clock. */
        if (has_missed_times_to_report(&schedule->calendar, &check)) {
                const struct job_reading confirmed = start_read_job(start, READ_CONSISTENT, LEASE_USUAL_TIMEOUT);

                if (confirmed.outcome != DLOCK_YES)
                        return step_again(confirmed.failure);
                check.job = confirmed.job;
                check.lacks_leader = confirmed.lacks_leader;
                due.missed = count_missed(&schedule->calendar, &check);
        }

        step = send_run(start, token, &due);
        if (step.kind == STEP_GO)
                at_register_host_if_missing(checker, &check);
        return step;
}

void at_declare_job(const struct run_plan *plan)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        struct dlock_answer ignored_answer;
        char ignored_error[ERROR_BYTES];
        struct due_start times;
        struct job job;

        if (plan->options->table_hash != 0)
                return; /* only a deploy declares such a job */
        if (!schedule_find_start(&plan->schedule, &times))
                return;
        if (tool_make_handle(plan->tool, plan->client, &dlock, ignored_error, sizeof(ignored_error)) < 0)
                return;

        struct dlock_due due = schedule_describe_undone(&plan->schedule, DLOCK_DUE_REVIVE, &times);

        /* A removed job keeps its runs only if the request spells its schedule in the same way. */
        if (jobs_look(dlock, plan->lock, &job))
                due.schedule = schedule_choose_spelling(&plan->schedule, job.schedule);

        const struct dlock_request request = { .operation = DLOCK_OP_DUE, .lock = plan->lock, .due = &due };

        (void)dlock_ask(dlock, &request, &ignored_answer);
}

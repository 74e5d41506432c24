#include "at_skip.h"

#include "name_conflict.h"

static struct conclusion conclude_not_due(const struct run_plan *plan, const struct due_check *check)
{
        return conclusion_make(EXIT_SUCCESS, "%s: skipped: the next due time is %s", plan->label,
                               at_format_time(plan, check->times.next_wall_ms));
}

static struct conclusion skip_scheduled_job(const struct run_plan *plan, const struct due_check *check)
{
        const uint64_t own_next_ms = check->times.next_wall_ms;
        const uint64_t recorded_next_ms = check->job.due.next_wall_ms;

        /* The start may be skipped only because another host has other times. A person should hear of that. */
        if (own_next_ms != recorded_next_ms)
                tool_warn(
                        "%s: this host has its next due time at %s, by '%s', but the cluster at %s, by '%s'; "
                        "expected the same schedule, time zone and clock on all hosts",
                        plan->label, at_format_time(plan, own_next_ms), plan->schedule.calendar.text,
                        at_format_time(plan, recorded_next_ms), check->job.schedule);
        return conclude_not_due(plan, check);
}

static uint64_t get_shorter_interval_ms(const struct due_start *times)
{
        return MIN(times->due_wall_ms - times->before_wall_ms, times->next_wall_ms - times->due_wall_ms);
}

/* The last run had --every or --once-per, and has begun a period in which the job must not run again. */
static struct conclusion skip_periodic_job(const struct run_plan *plan, const struct due_check *check)
{
        const uint64_t every_ms = check->job.expect_ms; /* 0 without --every */
        const uint64_t until_next_due_ms = check->times.next_wall_ms - check->times.now_wall_ms;

        /* With a similar interval, that may have been this job before its change to --at. If it runs at least twice as
         * often, it is more likely another job with the same name. */
        if (every_ms != 0 && 2 * every_ms <= get_shorter_interval_ms(&check->times))
                name_conflict_warn(plan, "--every", words_duration(every_ms));

        if (check->job.period_left_ms <= until_next_due_ms)
                return conclude_not_due(plan, check);
        return conclusion_make(EXIT_SUCCESS,
                               "%s: skipped: the period of an earlier --every or --once-per lasts %s more; "
                               "to end it: dlockctl reset-period %s",
                               plan->label, words_duration(check->job.period_left_ms), jobs_quote(plan->lock));
}

struct conclusion at_explain_skip(const struct run_plan *plan, const struct due_check *check)
{
        if (check->job.due.is_paused)
                return conclusion_make(EXIT_SUCCESS, "%s: skipped: the job is paused", plan->label);
        if (at_has_schedule(&check->job))
                return skip_scheduled_job(plan, check);
        return skip_periodic_job(plan, check);
}

/* schedule.c - moves the due times and the alarm of a job as its runs begin and end. schedule.h explains both. */
#include "lock/schedule.h"

#include "base/cleanup.h"

/* True if the job has no alarm time yet, or if its last run has not failed and its alarm time has not come.
 *
 * If this is false, the start of a run or a change of the schedule must not move the alarm time. Otherwise a job that
 * starts often and always fails would never be reported (ADD-ONS.md L8). */
static bool is_well(const struct lock_schedule *schedule, uint64_t now_ms)
{
        return schedule->alarm_age_ms == 0 || (!schedule->has_failed && now_ms < schedule->alarm_age_ms);
}

/* Sets the alarm time to the next due time plus the grace. If that due time has passed, the grace counts from now. */
static void expect_next(struct lock_schedule *schedule, uint64_t now_ms)
{
        schedule->alarm_age_ms = MAX(schedule->next_age_ms, now_ms) + schedule->grace_ms;
}

void lock_schedule_move(struct lock_schedule *schedule, const struct due_start *start, uint64_t now_ms)
{
        schedule->done_wall_ms = start->due_wall_ms;
        schedule->next_wall_ms = start->next_wall_ms;
        /* Convert the next due time from the client's wall clock to the age of the cluster. */
        schedule->next_age_ms = now_ms + (start->next_wall_ms - start->now_wall_ms);
        schedule->tries = 0;
}

/* Moves the alarm time by the difference between the new grace and the old one, but not into the past. The alarm time
 * stays as it is if the job is in trouble or its last run has failed.
 *
 * It would be simpler to compute the alarm time anew from now_ms. But a host that declares the job again every few
 * minutes would then postpone the alarm for ever. */
void lock_schedule_set_grace(struct lock_schedule *schedule, uint64_t grace_ms, uint64_t now_ms)
{
        /* The new time is MAX(alarm time + new grace - old grace, now). The old grace is subtracted last, so that the
         * unsigned numbers cannot wrap around. */
        if (schedule->alarm_age_ms != 0 && is_well(schedule, now_ms))
                schedule->alarm_age_ms =
                        MAX(schedule->alarm_age_ms + grace_ms, now_ms + schedule->grace_ms) - schedule->grace_ms;
        schedule->grace_ms = grace_ms;
}

void lock_schedule_set_alarm(struct lock_schedule *schedule, uint64_t now_ms)
{
        if (is_well(schedule, now_ms))
                expect_next(schedule, now_ms);
}

void lock_schedule_clear_alarm(struct lock_schedule *schedule)
{
        schedule->alarm_age_ms = 0;
        schedule->has_failed = false;
}

/* The schedule advances only if its next due time has passed during the pause. This condition is needed because the due
 * times in the parameter "start" come from the client's clock. A client whose clock is behind could otherwise move the
 * schedule back, and the last due time would run again (ADD-ONS.md L13). */
void lock_schedule_resume(struct lock_schedule *schedule, const struct due_start *start, uint64_t now_ms)
{
        if (now_ms >= schedule->next_age_ms)
                lock_schedule_move(schedule, start, now_ms);
        lock_schedule_succeed(schedule, now_ms);
}

/* A run may last until the next due time, but a day at most. After that it still gets the grace. If it has not ended by
 * then, it counts as hung, and the alarm goes off. */
void lock_schedule_begin_run(struct lock_schedule *schedule, uint64_t now_ms)
{
        uint64_t until_ms = MIN(schedule->next_age_ms, now_ms + LIMIT_DUE_RUN_MS);

        schedule->tries++;
        if (is_well(schedule, now_ms))
                schedule->alarm_age_ms = MAX(until_ms, now_ms) + schedule->grace_ms;
}

void lock_schedule_succeed(struct lock_schedule *schedule, uint64_t now_ms)
{
        schedule->tries = 0;
        schedule->has_failed = false;
        expect_next(schedule, now_ms);
}

/* After a failure, another run follows soon if the job has --until-success, or if its next due time comes within the
 * grace. The alarm then waits for the grace, to give that next run a chance to succeed. Otherwise the job is in trouble
 * at once. A failure never postpones the alarm (ADD-ONS.md L8). */
void lock_schedule_fail(struct lock_schedule *schedule, bool until_success, uint64_t now_ms)
{
        bool runs_again_soon = until_success || schedule->next_age_ms < now_ms + schedule->grace_ms;

        schedule->has_failed = true;
        schedule->alarm_age_ms = MIN(schedule->alarm_age_ms, now_ms + (runs_again_soon ? schedule->grace_ms : 0));
}

/* due.c - decides whether a host may run a job for the due time that it has computed, and which runs were missed. */
#include "base/due.h"

#include "base/cleanup.h"
#include "base/limits.h"

static bool is_new_due_time(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        uint64_t due_ms = start->due_wall_ms, done_ms = record->done_wall_ms, next_ms = record->next_wall_ms;
        uint64_t since_due_ms = start->now_wall_ms - due_ms;
        uint64_t interval_ms = MIN(next_ms - done_ms, due_ms - start->before_wall_ms);

        /* The job has no schedule yet. A run with --every has served this due time if its period lasted beyond it. */
        if (next_ms == 0)
                return record->period_end_age_ms == 0 || record->period_end_age_ms + since_due_ms <= age_ms;
        /* The record does not expect this due time, so runs were missed, or a clock is wrong. This host may run the job
         * only a while after the expected due time, so that a host that agrees with the record comes first. */
        if (due_ms < done_ms || due_ms > next_ms)
                return age_ms >= record->next_age_ms + LIMIT_DUE_HEAD_START_MS;
        /* A host with another zone or schedule may have 03:00 for the nightly run that was done at 02:00. So a due time
         * is new only two thirds of an interval after the last one. */
        return 3 * (due_ms - done_ms) >= 2 * interval_ms;
}

enum due_verdict due_judge(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        if (record->is_paused)
                return DUE_SKIP;
        if (is_new_due_time(record, start, age_ms))
                return DUE_FIRST;
        if (record->may_repeat)
                return DUE_REPEAT;
        if (!start->until_success || record->tries == 0 || record->tries >= LIMIT_JOB_FAILURES)
                return DUE_SKIP;
        return record->is_running ? DUE_STAND_BY : DUE_RETRY;
}

/* The first due time that can have been missed is the one that the record expects next. Another host has computed it,
 * on its own clock. next_here_ms is the same moment on this host's clock, found through the age of the cluster. If the
 * two are close, the record's time is used. Otherwise next_here_ms is used, less a margin. */
uint64_t due_missed_from(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        uint64_t next_ms = record->next_wall_ms, next_here_ms = start->now_wall_ms + record->next_age_ms - age_ms;
        uint64_t skew_ms = MAX(next_here_ms, next_ms) - MIN(next_here_ms, next_ms);

        if (next_ms == 0)
                return UINT64_MAX;
        if (skew_ms <= MAX((uint64_t)LIMIT_DUE_SKEW_MS, (next_ms - record->done_wall_ms) / 2))
                return next_ms;
        return next_here_ms - MIN((uint64_t)LIMIT_DUE_HEAD_START_MS, (start->due_wall_ms - start->before_wall_ms) / 2);
}

#include "base/due.h"

#include "base/cleanup.h"
#include "base/limits.h"

static bool is_new(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        uint64_t due_ms = start->due_wall_ms, done_ms = record->done_wall_ms, next_ms = record->next_wall_ms;

        /* A line with --every has served this due time if its period lasted beyond it. */
        if (next_ms == 0)
                return record->period_end_age_ms == 0 ||
                       record->period_end_age_ms + (start->now_wall_ms - due_ms) <= age_ms;
        /* This is a catch-up, or some clock is wrong. The hosts that agree with the record go first. */
        if (due_ms < done_ms || due_ms > next_ms)
                return age_ms >= record->next_age_ms + LIMIT_DUE_HEAD_START_MS;
        /* A host in another zone, or with a line that was moved, has its own time for the same night. */
        return 3 * (due_ms - done_ms) >= 2 * MIN(next_ms - done_ms, due_ms - start->before_wall_ms);
}

enum due_verdict due_judge(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        if (record->is_paused)
                return DUE_SKIP;
        if (is_new(record, start, age_ms))
                return DUE_FIRST;
        if (record->may_repeat)
                return DUE_REPEAT;
        if (!start->until_success || record->tries == 0 || record->tries >= LIMIT_JOB_FAILURES)
                return DUE_SKIP;
        return record->is_running ? DUE_STAND_BY : DUE_RETRY;
}

/* If the clocks of two hosts differ, the distance between their due times says nothing. Then the age counts. */
uint64_t due_missed_from(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        uint64_t next_ms = record->next_wall_ms, here_ms = start->now_wall_ms + record->next_age_ms - age_ms;
        uint64_t skew_ms = here_ms > next_ms ? here_ms - next_ms : next_ms - here_ms;

        if (next_ms == 0)
                return UINT64_MAX;
        if (skew_ms <= MAX((uint64_t)LIMIT_DUE_SKEW_MS, (next_ms - record->done_wall_ms) / 2))
                return next_ms;
        return here_ms - MIN((uint64_t)LIMIT_DUE_HEAD_START_MS, (start->due_wall_ms - start->before_wall_ms) / 2);
}

/* due.c - decides whether a host may run a job for the due time that it has computed, and which runs were missed.
 *
 * Each host starts the job with the latest due time on its own clock. The cluster's record has the due time that was
 * done last, and the one that is expected next. Suppose that a job runs daily at 02:00, so that the record has "done on
 * Monday 02:00, next on Tuesday 02:00". A host may then come with one of these due times:
 * - Tuesday 02:00 is the expected one, so the host runs the job.
 * - Monday 02:00 is done, so the host skips it.
 * - Monday 03:00 comes from a host in another zone. It means the same nightly run, so the host skips it too.
 * - Sunday or Wednesday is outside the record. Runs were missed, or the clock of this host or of the last one is wrong.
 *   Wall clocks cannot settle that, so the age of the cluster decides whether the next run is due. */
#include "base/due.h"

#include "base/cleanup.h"
#include "base/limits.h"

/* A generous estimate of the time from reading a host's clock to applying its request. */
#define REQUEST_DELAY_MS UINT64_C(30000)

static bool is_new_due_time(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        const uint64_t due_wall_ms = start->due_wall_ms, since_due_ms = start->now_wall_ms - due_wall_ms;

        /* The job has no schedule yet, but it may have run with --every. The due time is new if the period of that run
         * had ended by then. For example, a due time of 5 minutes ago is new if the period ended at least 5 minutes
         * ago. */
        if (record->next_wall_ms == 0)
                return record->period_end_age_ms == 0 || age_ms >= record->period_end_age_ms + since_due_ms;

        /* The due time is outside the record. Even an earlier one must be able to run, or else one host with a clock
         * far ahead would block the job. But hosts that agree with the record get a head start. */
        if (due_wall_ms < record->done_wall_ms || due_wall_ms > record->next_wall_ms)
                return age_ms >= record->next_age_ms + LIMIT_DUE_HEAD_START_MS;

        /* The due time is new from two thirds of an interval after the done one: from Monday 18:00 in the example. This
         * host may have another schedule than the record. The shorter interval counts, so that a job that was changed
         * from daily to hourly does not wait for 16 hours. */
        const uint64_t recorded_interval_ms = record->next_wall_ms - record->done_wall_ms;
        const uint64_t interval_ms = MIN(recorded_interval_ms, due_wall_ms - start->before_wall_ms);
        return 3 * (due_wall_ms - record->done_wall_ms) >= 2 * interval_ms;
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

/* The first due time that can have been missed is the one that the record expects next. But another host has computed
 * it. If the clock of that host was a year behind, this one must not report a year of missed runs. */
uint64_t due_missed_from(const struct due_record *record, const struct due_start *start, uint64_t age_ms)
{
        if (record->next_wall_ms == 0)
                return UINT64_MAX;

        /* Convert that due time to this host's clock, by way of the cluster's age. For example, if it was 3 hours
         * ago by the age, and it is 05:00 here, then it was at 02:00 here. */
        const uint64_t own_wall_ms = start->now_wall_ms - (age_ms - record->next_age_ms);

        /* From here on, all times are wall times. If the two clocks differ only a little, or by at most half an
         * interval, both hosts mean the same due time. The recorded one is then exact. */
        const uint64_t skew_ms = MAX(own_wall_ms, record->next_wall_ms) - MIN(own_wall_ms, record->next_wall_ms);
        if (skew_ms <= LIMIT_DUE_SKEW_MS || skew_ms <= (record->next_wall_ms - record->done_wall_ms) / 2)
                return record->next_wall_ms;

        /* The converted time includes the delays of requests, so it may be 02:00:01 for the due time 02:00. Go back a
         * little to include that due time, but at most half the way to the one before. */
        const uint64_t own_interval_ms = start->due_wall_ms - start->before_wall_ms;
        return own_wall_ms - MIN(REQUEST_DELAY_MS, own_interval_ms / 2);
}

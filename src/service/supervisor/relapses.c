#include "relapses.h"

/* A series ends after CALM_MS_MIN and SERVICE_LOOP_RELAPSES intervals without a relapse. Suppose that a service hangs
 * after every 100 s, and moves each time. This host then reports its relapse for 60 + 5 * 100 = 560 s, in which the
 * other hosts have the next five. So the sum stays high enough, however many hosts take turns. */
#define CALM_MS_MIN UINT64_C(60000)
/* Without this limit, five relapses in five years would be a series. */
#define INTERVAL_MS_MAX UINT64_C(3600000)

uint64_t relapses_count(const struct relapses *relapses, uint64_t now_ms)
{
        return now_ms < relapses->ends_at_ms ? relapses->count : 0;
}

/* A service may work for 3 s, and then wait ten minutes for its restart. That is told as an outage, and must not keep
 * the series open for an hour after a repair. So the time down counts only up to a minute more than the time up. */
static uint64_t measure_interval(const struct relapses *relapses, uint64_t started_at_ms, uint64_t now_ms)
{
        const uint64_t up_ms = relapses->ran_at_ms - MIN(started_at_ms, relapses->ran_at_ms);
        const uint64_t down_ms = MIN(now_ms - relapses->ran_at_ms, up_ms + CALM_MS_MIN);

        return MIN(up_ms + down_ms, INTERVAL_MS_MAX);
}

void relapses_note_restart(struct relapses *relapses, uint64_t started_at_ms, uint64_t now_ms)
{
        const uint64_t lasted_ms = measure_interval(relapses, started_at_ms, now_ms);

        /* A service that does not even start is told as an outage. And a restart with a move counts once. */
        if (!relapses->has_run)
                return;
        relapses->has_run = false;
        relapses->count = relapses_count(relapses, now_ms) + 1;
        /* The mean keeps one short run from ending the series. It leaves out the healthy time before the first one. */
        if (relapses->count > 2)
                relapses->interval_ms = (relapses->interval_ms + lasted_ms) / 2;
        else
                relapses->interval_ms = lasted_ms;
        relapses->ends_at_ms = now_ms + CALM_MS_MIN + SERVICE_LOOP_RELAPSES * relapses->interval_ms;
}

void relapses_note_holder(struct relapses *relapses, enum service_phase phase, enum mark_action mark, uint64_t now_ms)
{
        if (phase == SERVICE_RUNNING) {
                relapses->has_run = true;
                relapses->ran_at_ms = now_ms;
        }
        if (mark != MARK_KEEP)
                relapses->wants_move = mark != MARK_HEALTHY;
}

void relapses_note_standby(struct relapses *relapses, enum service_fitness fitness, uint64_t started_at_ms,
                           uint64_t now_ms)
{
        /* The check of --check-standbys moves a service without a mark. */
        if (relapses->wants_move || fitness == FITNESS_FAILS)
                relapses_note_restart(relapses, started_at_ms, now_ms);
        relapses->wants_move = false;
        relapses->has_run = false;
}

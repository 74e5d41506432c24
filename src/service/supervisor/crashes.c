#include "crashes.h"

#include <string.h>

/* A series of crashes ends after a calm time: CALM_MS_MIN plus CALM_RUNS times the length of the last run, but at most
 * CALM_MS_MAX. Suppose that a service crashes after every 30 s, and moves away. The next host needs about 90 s for its
 * own three crashes. The calm time is 60 + 4 * 30 = 180 s, so this host still reports its crashes then. */
#define CALM_RUNS 4
#define CALM_MS_MIN UINT64_C(60000)
#define CALM_MS_MAX UINT64_C(300000)

void crashes_note_end(struct crash_series *series, const struct unit_end *end, uint64_t now_ms, uint64_t wall_ms,
                      struct service_state *state)
{
        const bool is_known = end->ended_ms != 0;
        /* The unit has ended once more, before the service was "running" again. */
        const bool is_failed_start = !series->has_run && end->ended_ms > series->seen_at_ms;

        if (!is_known || end->is_expected || is_failed_start)
                return;
        /* If the last series is over, a new one begins now. */
        if (now_ms >= series->ends_at_ms)
                state->crashing_since_ms = wall_ms;
        if (series->has_run)
                state->crashes++;
        (void)strcpy(state->last_crash, end->status);
        series->has_run = false;
        /* The unit may have ended after the caller read the clock. The next call must not take that for a new end. */
        series->seen_at_ms = MAX(now_ms, end->ended_ms);
        series->ends_at_ms = now_ms + MIN(CALM_MS_MIN + CALM_RUNS * end->run_ms, CALM_MS_MAX);
}

void crashes_note_phase(struct crash_series *series, enum service_phase phase, bool holds_lock)
{
        if (phase == SERVICE_RUNNING)
                series->has_run = true;
        else if (!holds_lock)
                series->has_run = false;
}

void crashes_expire(const struct crash_series *series, uint64_t now_ms, struct service_state *state)
{
        if (now_ms >= series->ends_at_ms)
                state->crashes = 0;
}

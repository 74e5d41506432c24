#include "report/downtime.h"

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "report/report.h"

/* The service was down between these two wall times. Adds that time to all windows, and returns the part that lies in
 * window 0.
 *
 * A window counts as the worst only if the service was down at its end. No window has ended more than five minutes ago,
 * so worst_window_ms returns to 0 when the service has been up for five minutes. */
static uint64_t add_to_windows(struct downtime *downtime, uint64_t from_ms, uint64_t until_ms)
{
        const uint64_t now_ms = clock_wall_ms();
        const uint64_t old_down_ms = downtime->window_down_ms[0];

        for (size_t i = 0; i < OUTAGE_WINDOWS; i++) {
                const uint64_t end_ms = now_ms - i * OUTAGE_STEP_MS;
                const uint64_t begin_ms = end_ms - OUTAGE_WINDOW_MS;
                /* This allows one step more, because hardly any window ends exactly at until_ms. */
                const bool ends_while_down = from_ms < end_ms && end_ms < until_ms + OUTAGE_STEP_MS;

                /* Add the overlap. time_between gives 0 if its second time is the earlier one. */
                downtime->window_down_ms[i] += time_between(MAX(from_ms, begin_ms), MIN(until_ms, end_ms));
                if (ends_while_down)
                        downtime->worst_window_ms = MAX(downtime->worst_window_ms, downtime->window_down_ms[i]);
        }
        return downtime->window_down_ms[0] - old_down_ms;
}

void downtime_add(struct downtime *downtime, uint64_t outage_began_ms, uint64_t from_ms, uint64_t until_ms)
{
        const uint64_t added_ms = add_to_windows(downtime, from_ms, until_ms);
        const bool is_new_in_window = downtime->present_outage_ms == 0 && added_ms > 0;

        if (is_new_in_window && downtime->count == 0)
                downtime->first_wall_ms = outage_began_ms;
        if (is_new_in_window)
                downtime->count++;
        downtime->present_outage_ms += added_ms;
        downtime->longest_outage_ms = MAX(downtime->longest_outage_ms, downtime->present_outage_ms);
}

void downtime_end_outage(struct downtime *downtime)
{
        downtime->present_outage_ms = 0;
}

enum downtime_pattern downtime_judge(const struct downtime *downtime)
{
        const uint64_t other_outages_ms = downtime->window_down_ms[0] - downtime->longest_outage_ms;

        if (downtime->worst_window_ms < OUTAGE_LIMIT_MS)
                return DOWNTIME_TOLERABLE;
        if (downtime->present_outage_ms >= OUTAGE_LIMIT_MS)
                return DOWNTIME_PRESENT_OUTAGE;
        if (other_outages_ms < OUTAGE_RESTART_MS)
                return DOWNTIME_MOSTLY_ONE;
        return DOWNTIME_SEVERAL;
}

uint64_t downtime_probation_ms(const struct downtime *downtime)
{
        /* One more outage like the longest would reach the limit. */
        if (downtime->window_down_ms[0] + downtime->longest_outage_ms >= OUTAGE_LIMIT_MS)
                return OUTAGE_LIMIT_MS;
        if (downtime->count <= 1)
                return 0;
        return MIN(downtime->longest_outage_ms, OUTAGE_RESTART_MS);
}

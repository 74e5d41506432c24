/* outage.c - replays the history of a service's lock, and adds up the time in which the service was down.
 *
 * The holder of the lock records each phase of the service in an entry of the kind "state". A "run" lasts while the
 * service is up. An "outage" lasts from one run to the next, even if the service moves meanwhile (O16). For example:
 *
 *   time       entry           from then on
 *   12:00:00   web1 running    up             a run begins
 *   12:03:00   web1 failing    down           an outage begins, after a run of 180 s
 *   12:03:40   web1 releases   unknown        40 s down so far
 *   12:03:45   web2 starting   down           still 40 s, and still the same outage
 *   12:04:05   web2 running    up             the outage has ended with 60 s down, and a run begins
 *
 * Each entry goes through advance_to_entry, which accounts for the time since the entry before it.
 *
 * Time down is added to each ten-minute window that it overlaps. If it is 12:13:30 now, window 0 begins at 12:03:30,
 * and gets 30 of these 60 s. Window 1 begins and ends one step of 10 s earlier, and gets 40 s. So each window has what
 * an observer would have counted at its end. */
#include "report/outage.h"

#include <string.h>

#include "base/os/clock.h"
#include "base/text.h"

/* When a service moves, the next holder reports its state within this time. */
#define MOVE_MS 60000

/* Adds the time down between these two wall times to all windows, and returns the part that lies in window 0.
 *
 * worst_window_ms takes only the windows that end while the service is down. Suppose that it was down from 12:00 to
 * 12:06. The window that ends at 12:06 makes worst_window_ms six minutes. At 12:11, that window is too old, and the
 * problem is over. The window that ends at 12:10 has the same six minutes, and would prolong the problem to 12:15. */
static uint64_t add_to_windows(struct service_outage *outage, uint64_t from_ms, uint64_t until_ms)
{
        const uint64_t now_ms = clock_wall_ms(), old_down_ms = outage->down_ms[0];

        for (size_t i = 0; i < OUTAGE_WINDOWS; i++) {
                const uint64_t end_ms = now_ms - i * OUTAGE_STEP_MS, begin_ms = end_ms - OUTAGE_WINDOW_MS;
                /* This allows one step more, because hardly any window ends exactly at until_ms. */
                const bool ends_while_down = from_ms < end_ms && end_ms < until_ms + OUTAGE_STEP_MS;

                /* Add the overlap. time_between gives 0 if its second time is the earlier one. */
                outage->down_ms[i] += time_between(MAX(from_ms, begin_ms), MIN(until_ms, end_ms));
                if (ends_while_down)
                        outage->worst_window_ms = MAX(outage->worst_window_ms, outage->down_ms[i]);
        }
        return outage->down_ms[0] - old_down_ms;
}

/* The service was down from the last entry to until_wall_ms. That time belongs to the present outage. */
static void add_time_down(struct service_outage *outage, uint64_t until_wall_ms)
{
        const uint64_t added_ms = add_to_windows(outage, outage->last.wall_ms, until_wall_ms);
        const bool is_new_in_window = outage->present_ms == 0 && added_ms > 0;

        if (is_new_in_window && outage->count == 0)
                outage->first_wall_ms = outage->since_wall_ms;
        if (is_new_in_window)
                outage->count++;
        outage->present_ms += added_ms;
        outage->longest_ms = MAX(outage->longest_ms, outage->present_ms);
}

/* Accounts for the time from the last entry to the next one, which then becomes the last. */
static void advance_to_entry(struct service_outage *outage, struct outage_entry next)
{
        const struct outage_entry last = outage->last;
        const uint64_t passed_ms = time_between(last.wall_ms, next.wall_ms);
        const bool was_up = last.availability == AVAILABILITY_UP, is_up = next.availability == AVAILABILITY_UP;

        /* Add the time down. If a holder has vanished during its stop, nobody knows how long that stop took. */
        const bool vanished_in_stop = last.phase == SERVICE_STOPPING && next.token != last.token;
        const bool was_down = last.availability == AVAILABILITY_DOWN && !vanished_in_stop;
        if (was_down)
                add_time_down(outage, next.wall_ms);
        outage->phase_ms = was_down && next.phase == last.phase ? outage->phase_ms + passed_ms : 0;

        /* Measure the run. If the history begins with a state, the grant is older than the history. The service is then
         * taken to have run for long: since_wall_ms is 0 only before the first entry, so this gives decades. */
        const bool ran_before_history = outage->since_wall_ms == 0 && next.availability != AVAILABILITY_UNKNOWN;
        if (was_up || ran_before_history)
                outage->run_ms = time_between(outage->since_wall_ms, next.wall_ms);

        /* Begin a new run or outage. A long silence ends an outage too: the service was then stopped on purpose, or ran
         * on a host that reports no states. The first entry always counts as following a long silence. */
        const bool follows_long_silence = !was_up && !was_down && passed_ms >= MOVE_MS;
        if (is_up != was_up || follows_long_silence) {
                outage->since_wall_ms = next.wall_ms;
                outage->present_ms = 0;
        }
        outage->last = next;
}

static struct outage_entry make_state_entry(uint64_t wall_ms, uint64_t token, enum service_phase phase)
{
        const enum availability availability = service_phase_serves(phase) ? AVAILABILITY_UP : AVAILABILITY_DOWN;

        return (struct outage_entry){ wall_ms, token, availability, phase };
}

void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event)
{
        const bool is_state = strcmp(event->kind, "state") == 0, was_starting = outage->last.phase == SERVICE_STARTING;
        /* A new holder begins with a start. So if its first report is "stopped", that start has failed. */
        const struct outage_entry no_state = { event->wall_ms, event->token, AVAILABILITY_UNKNOWN, SERVICE_STARTING };
        struct service_state state;

        /* These entries concern only the queue. */
        if (TEXT_IS_ONE_OF(event->kind, "wait", "leave"))
                return;
        service_state_parse(event->detail, &state);
        advance_to_entry(outage, is_state ? make_state_entry(event->wall_ms, event->token, state.phase) : no_state);
        /* After a failed check or a failed start, the last run is no longer a sign that the service will recover. */
        if (outage->last.phase == SERVICE_FAILING || (outage->last.phase == SERVICE_STOPPED && was_starting))
                outage->run_ms = 0;
        if (is_state && state.crashes >= OUTAGE_LOOP_CRASHES) {
                outage->crashed = state;
                outage->crashed_wall_ms = event->wall_ms;
        }
}

void outage_follow_holder(struct service_outage *outage, const struct service_host *holder)
{
        const uint64_t now_ms = clock_wall_ms(), grant_ms = MAX(holder->since_wall_ms, outage->last.wall_ms);
        const bool has_reported =
                holder->token == outage->last.token && outage->last.availability != AVAILABILITY_UNKNOWN;
        const bool is_in_orderly_stop = holder->state.pace == PACE_TIMELY; /* It stops, and is not overdue. */

        /* If the history has no state of this holder, assume that it has been in its present phase since its grant.
         * That would be wrong for an orderly stop, which may follow a long run. */
        if (!has_reported && !is_in_orderly_stop)
                advance_to_entry(outage, make_state_entry(grant_ms, holder->token, holder->state.phase));

        /* Account for the time until now, as if the holder had just reported its phase again. */
        advance_to_entry(outage, make_state_entry(now_ms, holder->token, holder->state.phase));

        /* A busy cluster may have dropped the entry with which a stop began. So a holder that is stopping also reports
         * for how many minutes it has awaited the end of a unit. The phase and the outage are at least that old. */
        outage->phase_ms = MAX(outage->phase_ms, 60000 * holder->state.awaited_minutes);
        const uint64_t phase_began_ms = now_ms - MIN(outage->phase_ms, now_ms);
        outage->since_wall_ms = MIN(outage->since_wall_ms, phase_began_ms);
}

/* O16: a problem is not over while it is likely to return. */
bool outage_is_over(const struct service_outage *outage)
{
        /* If one more outage like the longest would reach the limit, the service must run for five minutes. */
        if (outage->down_ms[0] + outage->longest_ms >= OUTAGE_LIMIT_MS)
                return outage->run_ms >= OUTAGE_LIMIT_MS;
        /* A single outage is over at once. After several, the run must outlast the longest one, or a restart. */
        return outage->count <= 1 || outage->run_ms >= MIN(outage->longest_ms, OUTAGE_RESTART_MS);
}

/* outage.c - replays the history of a service's lock, and adds up the time in which the service was down.
 *
 * The holder of the lock records each phase of the service in an entry of the kind "state". An outage goes on even if
 * the service moves to another host (SAFETY.md O16). For example:
 *
 *   time       entry           from then on
 *   12:00:00   web1 running    up             a run begins
 *   12:03:00   web1 failing    down           an outage begins, after a run of 180 s
 *   12:03:40   web1 releases   unknown        40 s down so far
 *   12:03:45   web2 starting   down           still 40 s, and still the same outage
 *   12:04:05   web2 running    up             the outage has ended with 60 s down, and a run begins
 *
 * Time down is added to each ten-minute window that it overlaps. If it is 12:13:30 now, window 0 begins at 12:03:30,
 * and gets 30 of these 60 s. Window 1 begins 10 s earlier, and gets 40 s. */
#include "report/outage.h"

#include <string.h>

#include "base/os/clock.h"
#include "base/text.h"

/* When a service moves, the next holder reports its state within this time. */
#define MOVE_MS 60000

/* The service was down between these two wall times. Adds that time to all windows, and returns the part that lies in
 * window 0.
 *
 * A window counts as the worst only if the service was down at its end. No window has ended more than five minutes ago,
 * so worst_window_ms returns to 0 when the service has been up for five minutes. */
static uint64_t add_to_windows(struct service_outage *outage, uint64_t from_ms, uint64_t until_ms)
{
        const uint64_t now_ms = clock_wall_ms();
        const uint64_t old_down_ms = outage->window_down_ms[0];

        for (size_t i = 0; i < OUTAGE_WINDOWS; i++) {
                const uint64_t end_ms = now_ms - i * OUTAGE_STEP_MS;
                const uint64_t begin_ms = end_ms - OUTAGE_WINDOW_MS;
                /* This allows one step more, because hardly any window ends exactly at until_ms. */
                const bool ends_while_down = from_ms < end_ms && end_ms < until_ms + OUTAGE_STEP_MS;

                /* Add the overlap. time_between gives 0 if its second time is the earlier one. */
                outage->window_down_ms[i] += time_between(MAX(from_ms, begin_ms), MIN(until_ms, end_ms));
                if (ends_while_down)
                        outage->worst_window_ms = MAX(outage->worst_window_ms, outage->window_down_ms[i]);
        }
        return outage->window_down_ms[0] - old_down_ms;
}

/* The service was down from the last entry to until_wall_ms. That time belongs to the present outage. */
static void add_time_down(struct service_outage *outage, uint64_t until_wall_ms)
{
        const uint64_t added_ms = add_to_windows(outage, outage->last.wall_ms, until_wall_ms);
        const bool is_new_in_window = outage->present_outage_ms == 0 && added_ms > 0;

        if (is_new_in_window && outage->count == 0)
                outage->first_wall_ms = outage->since_wall_ms;
        if (is_new_in_window)
                outage->count++;
        outage->present_outage_ms += added_ms;
        outage->longest_outage_ms = MAX(outage->longest_outage_ms, outage->present_outage_ms);
}

/* Returns the availability of the service in the time between two entries. */
static enum availability judge_interval(struct outage_entry last, struct outage_entry next)
{
        /* If a holder has vanished during its stop, nobody knows how long that stop took. */
        if (last.phase == SERVICE_STOPPING && next.token != last.token)
                return AVAILABILITY_UNKNOWN;
        return last.availability;
}

static void begin_run_or_outage(struct service_outage *outage, uint64_t wall_ms)
{
        outage->since_wall_ms = wall_ms;
        outage->present_outage_ms = 0;
}

/* Accounts for the time between the last entry and the next one. Each entry passes through here. */
static void advance_to_entry(struct service_outage *outage, struct outage_entry next)
{
        const uint64_t passed_ms = time_between(outage->last.wall_ms, next.wall_ms);
        const bool is_first_entry = outage->since_wall_ms == 0;
        const bool is_up = next.availability == AVAILABILITY_UP;

        switch (judge_interval(outage->last, next)) {
        case AVAILABILITY_UP:
                outage->phase_ms = 0;
                outage->good_run_ms = time_between(outage->since_wall_ms, next.wall_ms);
                if (!is_up)
                        begin_run_or_outage(outage, next.wall_ms);
                break;
        case AVAILABILITY_DOWN:
                add_time_down(outage, next.wall_ms);
                outage->phase_ms = next.phase == outage->last.phase ? outage->phase_ms + passed_ms : 0;
                if (is_up)
                        begin_run_or_outage(outage, next.wall_ms);
                break;
        case AVAILABILITY_UNKNOWN:
                outage->phase_ms = 0;
                /* An outage goes on through a move. But a new one begins if nothing was known for longer than a move
                 * takes: before the first entry, or while the service was stopped on purpose. */
                if (is_up || passed_ms >= MOVE_MS)
                        begin_run_or_outage(outage, next.wall_ms);
                break;
        }

        /* If the first entry is already a state, the grant is older than the history. Assume a very long run. */
        if (is_first_entry && next.availability != AVAILABILITY_UNKNOWN)
                outage->good_run_ms = UINT64_MAX;
        outage->last = next;
}

static struct outage_entry make_state_entry(uint64_t wall_ms, uint64_t token, enum service_phase phase)
{
        const enum availability availability = service_phase_serves(phase) ? AVAILABILITY_UP : AVAILABILITY_DOWN;

        return (struct outage_entry){
                .wall_ms = wall_ms,
                .token = token,
                .availability = availability,
                .phase = phase,
        };
}

void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event)
{
        struct service_state state;

        /* These entries concern only the queue. */
        if (TEXT_IS_ONE_OF(event->kind, "wait", "leave"))
                return;
        /* After an entry such as a grant or a release, the availability is unknown, and a start should follow. */
        if (strcmp(event->kind, "state") != 0) {
                advance_to_entry(outage, (struct outage_entry){ .wall_ms = event->wall_ms, .token = event->token });
                outage->expects_start = true;
                return;
        }

        service_state_parse(event->detail, &state);
        advance_to_entry(outage, make_state_entry(event->wall_ms, event->token, state.phase));

        const bool has_start_failed = outage->expects_start && state.phase == SERVICE_STOPPED;
        if (has_start_failed || state.phase == SERVICE_FAILING)
                outage->good_run_ms = 0;
        outage->expects_start = state.phase == SERVICE_STARTING;

        if (state.crashes >= OUTAGE_LOOP_CRASHES) {
                outage->crashed = state;
                outage->crashed_wall_ms = event->wall_ms;
        }
}

void outage_follow_holder(struct service_outage *outage, const struct service_host *holder)
{
        const uint64_t now_ms = clock_wall_ms();
        const uint64_t grant_ms = MAX(holder->since_wall_ms, outage->last.wall_ms);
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

/* A problem is not over while it is likely to return, so the service must run steadily first (SAFETY.md O16). */
bool outage_is_over(const struct service_outage *outage)
{
        /* If one more outage like the longest would reach the limit, the service must run for five minutes. */
        if (outage->window_down_ms[0] + outage->longest_outage_ms >= OUTAGE_LIMIT_MS)
                return outage->good_run_ms >= OUTAGE_LIMIT_MS;
        /* A single outage is over at once. After several, the service must run for as long as the longest of them has
         * lasted, but one minute is always enough. */
        return outage->count <= 1 || outage->good_run_ms >= MIN(outage->longest_outage_ms, OUTAGE_RESTART_MS);
}

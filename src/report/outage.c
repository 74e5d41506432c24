/* outage.c - replays the history of a service's lock, and adds up the time in which the service was down.
 *
 * The holder of the lock records each phase of the service, such as "starting" or "running", in an entry of the kind
 * "state". The service "serves" in a phase in which clients can use it, and is down in the others. Each entry goes
 * through advance_to_entry, which accounts for the time since the entry before it.
 *
 * The time down is summed in overlapping "windows" of ten minutes. The window of sums_ms[0] ends now, and each further
 * one ends OUTAGE_STEP_MS earlier. */
#include "report/outage.h"

#include <string.h>

#include "base/os/clock.h"
#include "base/text.h"

/* When a service moves, the next holder reports its state within this time. */
#define MOVE_MS 60000

/* Adds the time from the last entry to until_wall_ms to each window that it overlaps. The first window ends now. */
static void add_time_down(struct service_outage *outage, uint64_t until_wall_ms)
{
        uint64_t from_ms = outage->last_wall_ms, end_ms = clock_wall_ms(), old_sum_ms = outage->sums_ms[0];

        for (size_t i = 0; i < ARRAY_SIZE(outage->sums_ms); i++, end_ms -= OUTAGE_STEP_MS) {
                outage->sums_ms[i] += time_between(MAX(from_ms, end_ms - OUTAGE_WINDOW_MS), MIN(until_wall_ms, end_ms));
                /* Only a window that ends during this outage, or less than a step after it, can be the worst. */
                if (from_ms < end_ms && end_ms < until_wall_ms + OUTAGE_STEP_MS)
                        outage->worst_ms = MAX(outage->worst_ms, outage->sums_ms[i]);
        }
        /* An outage is counted when it first adds time to the newest window. */
        if (outage->sums_ms[0] > old_sum_ms && outage->present_ms == 0) {
                if (outage->count == 0)
                        outage->first_wall_ms = outage->since_wall_ms;
                outage->count++;
        }
        outage->present_ms += outage->sums_ms[0] - old_sum_ms;
        outage->longest_ms = MAX(outage->longest_ms, outage->present_ms);
}

/* Accounts for the time from the last entry, which "outage" still describes, to a new entry at wall_ms. "state" is NULL
 * for an entry such as a release. The service then neither serves nor counts as down, until a holder reports a state.
 *
 * An outage begins when the service ceases to serve, and goes on while it moves to another host (O16). But if no holder
 * has reported a state for MOVE_MS, the service was stopped on purpose, or ran on a host that reports no states. That
 * time is no outage, so the count begins anew. */
static void advance_to_entry(struct service_outage *outage, const struct service_state *state, uint64_t token,
                             uint64_t wall_ms)
{
        enum service_phase phase = state ? state->phase : SERVICE_STARTING;
        uint64_t passed_ms = time_between(outage->last_wall_ms, wall_ms);
        /* If a holder has vanished during its stop, nobody knows how long that stop took. */
        bool vanished_in_stop = outage->phase == SERVICE_STOPPING && token != outage->token;
        bool was_down = outage->is_down && !vanished_in_stop;
        bool follows_long_silence = !outage->serves && !was_down && passed_ms >= MOVE_MS;

        if (was_down)
                add_time_down(outage, wall_ms);
        /* If the first entry is a state, since_wall_ms is still 0, and run_ms becomes huge. That is intended: the
         * service has then run since before the history began. */
        if (outage->serves || (state && outage->since_wall_ms == 0))
                outage->run_ms = time_between(outage->since_wall_ms, wall_ms);
        /* A new run or a new outage begins here. */
        if (outage->serves != service_phase_serves(phase) || follows_long_silence) {
                outage->since_wall_ms = wall_ms;
                outage->present_ms = 0;
        }
        outage->phase_ms = was_down && phase == outage->phase ? outage->phase_ms + passed_ms : 0;

        /* This entry is now the last one. */
        outage->last_wall_ms = wall_ms;
        outage->token = token;
        outage->phase = phase;
        outage->serves = service_phase_serves(phase);
        outage->is_down = state && !outage->serves;
}

void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event)
{
        bool is_state = strcmp(event->kind, "state") == 0, was_starting = outage->phase == SERVICE_STARTING;
        struct service_state state;

        if (TEXT_IS_ONE_OF(event->kind, "wait", "leave"))
                return;
        service_state_parse(event->detail, &state);
        advance_to_entry(outage, is_state ? &state : NULL, event->token, event->wall_ms);
        /* After a failed check or a failed start, the last run no longer speaks for the service. */
        if (outage->phase == SERVICE_FAILING || (outage->phase == SERVICE_STOPPED && was_starting))
                outage->run_ms = 0;
        if (is_state && state.crashes >= OUTAGE_LOOP_CRASHES) {
                outage->crashed = state;
                outage->crashed_wall_ms = event->wall_ms;
        }
}

void outage_follow_holder(struct service_outage *outage, const struct service_host *holder)
{
        uint64_t now_ms = clock_wall_ms(), begin_ms = MAX(holder->since_wall_ms, outage->last_wall_ms);
        bool history_has_its_state = holder->token == outage->token && (outage->serves || outage->is_down);

        /* If the history has no state of this holder, assume that it has been in its present state since its grant. The
         * exception is an orderly stop by systemd (PACE_TIMELY), which reports its own length below. */
        if (holder->state.pace != PACE_TIMELY && !history_has_its_state)
                advance_to_entry(outage, &holder->state, holder->token, begin_ms);
        advance_to_entry(outage, &holder->state, holder->token, now_ms);
        /* A stop tells its own length, because a busy cluster may have dropped the entry with which it began. */
        outage->phase_ms = MAX(outage->phase_ms, 60000 * holder->state.awaited_minutes);
        outage->since_wall_ms = MIN(outage->since_wall_ms, time_between(outage->phase_ms, now_ms));
}

/* O16: a problem is not over while it is likely to return. That is so if one more outage would fill the five minutes,
 * or if the service has only just come back from one of several outages. */
bool outage_is_over(const struct service_outage *outage)
{
        if (outage->sums_ms[0] + outage->longest_ms >= LIMIT_AWAY_MS)
                return outage->run_ms >= LIMIT_AWAY_MS;
        return outage->count <= 1 || outage->run_ms >= MIN(outage->longest_ms, OUTAGE_RESTART_MS);
}

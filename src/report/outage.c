/* outage.c - replays the history of a service's lock, and adds up the time in which the service was down.
 *
 * The holder of the lock records each phase of the service in an entry of the kind "state". An outage goes on even if
 * the service moves to another host (ADD-ONS.md O16). For example:
 *
 *   time       entry           from then on
 *   12:00:00   web1 running    up             a run begins
 *   12:03:00   web1 failing    down           an outage begins, after a run of 180 s
 *   12:03:40   web1 releases   unknown        40 s down so far
 *   12:03:45   web2 starting   down           still 40 s, and still the same outage
 *   12:04:05   web2 running    up             the outage has ended with 60 s down, and a run begins
 *
 * So each entry closes the interval since the entry before it. Intervals in which the service was down go to
 * downtime_add, which keeps the sums. */
#include "report/outage.h"

#include <string.h>

#include "base/os/clock.h"
#include "base/text.h"

/* When a service moves, the next holder reports its state within this time. */
#define MOVE_MS 60000
/* A supervisor that restarts, as in an upgrade, knows the phase again within this time. */
#define NEW_SUPERVISOR_MS 15000
/* "service stop" ends the holder's hold unit, which needs at least its RestartSec= to ask again. */
#define SHORTEST_STOP_MS 1000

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
        downtime_end_outage(&outage->downtime);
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
                downtime_add(&outage->downtime, outage->since_wall_ms, outage->last.wall_ms, next.wall_ms);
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

        if (outage->last.availability == AVAILABILITY_UP || outage->last.phase == SERVICE_FAILING) {
                outage->ran_until_wall_ms = next.wall_ms;
                outage->failed_starts = 0;
        }
        if (next.availability != AVAILABILITY_UNKNOWN && next.phase != SERVICE_STARTING)
                outage->is_first_start = false;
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

static void follow_state(struct service_outage *outage, const struct dlock_event *event)
{
        struct service_state state;

        service_state_parse(event->detail, &state);
        advance_to_entry(outage, make_state_entry(event->wall_ms, event->token, state.phase));

        const bool has_start_failed = outage->expects_start && state.phase == SERVICE_STOPPED;
        if (has_start_failed || state.phase == SERVICE_FAILING)
                outage->good_run_ms = 0;
        if (has_start_failed)
                outage->failed_starts++;
        outage->expects_start = state.phase == SERVICE_STARTING;

        if (state.relapses > 1)
                outage->relapsed_wall_ms = event->wall_ms;
        if (state.crashes >= OUTAGE_LOOP_CRASHES) {
                outage->crashed = state;
                outage->crashed_wall_ms = event->wall_ms;
        }
}

/* After an entry such as a grant or a release, nobody has reported a phase yet, and a start should follow. */
static void follow_change_of_holder(struct service_outage *outage, const struct dlock_event *event)
{
        const struct outage_entry entry = {
                .wall_ms = event->wall_ms,
                .token = event->token,
                .availability = AVAILABILITY_UNKNOWN,
        };

        advance_to_entry(outage, entry);
        outage->expects_start = true;
}

/* Returns true if the holder had left in good order, and no host asked for the service until this entry, as after
 * "service stop" or "service remove". In a move, a waiter gets the lock without a "preempt". A hold unit that was
 * restarted by hand, or has released the lock that it had lost, asks again at once. */
static bool ends_stop(const struct service_outage *outage, const struct dlock_event *event)
{
        if (time_between(outage->released_wall_ms, event->wall_ms) < SHORTEST_STOP_MS)
                return false;
        return outage->is_released && strcmp(event->kind, "preempt") == 0;
}

void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event)
{
        /* These entries concern only the queue. */
        if (TEXT_IS_ONE_OF(event->kind, "wait", "leave"))
                return;
        /* The alarm tells a stop as the end of the problem, so earlier outages count no more (ADD-ONS.md O21). */
        if (ends_stop(outage, event))
                *outage = (struct service_outage){ .is_first_start = true };
        outage->is_released = strcmp(event->kind, "release") == 0;
        if (outage->is_released && outage->last.availability != AVAILABILITY_UNKNOWN)
                outage->released_wall_ms = event->wall_ms;

        if (strcmp(event->kind, "state") == 0)
                follow_state(outage, event);
        else
                follow_change_of_holder(outage, event);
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

/* A problem is not over while it is likely to return, so the service must run steadily first (ADD-ONS.md O16). */
bool outage_is_over(const struct service_outage *outage)
{
        const bool is_unwatched_after_outage = outage->last.phase == SERVICE_NOT_WATCHED && outage->downtime.count > 0;

        if (is_unwatched_after_outage && outage->good_run_ms < NEW_SUPERVISOR_MS)
                return false;
        return outage->good_run_ms >= downtime_probation_ms(&outage->downtime);
}

bool outage_is_total(const struct service_outage *outage, const struct service *service)
{
        const uint64_t off_since_ms = MAX(outage->ran_until_wall_ms, outage->since_wall_ms);
        const uint64_t off_ms = time_between(off_since_ms, clock_wall_ms());
        const bool has_holder = service->holders.count > 0;

        /* Without a history, a waiter may be about to get the lock. */
        if (off_since_ms == 0)
                return !has_holder && service->next.count == 0;
        /* One failed start proves nothing: a long pause of Restart= can look the same. */
        if (outage->failed_starts > 1 || !has_holder)
                return off_ms >= OUTAGE_RESTART_MS;
        return off_ms >= OUTAGE_LIMIT_MS;
}

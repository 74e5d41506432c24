/* hold_standing.c - finds the standing of this host: whether it is healthy, unhealthy or drained.
 *
 * A hold unit calls hold_read_marks() several times a second, both while it waits for the lock and while it has it.
 * hold_move.c then decides from the standing whether another host should run the service.
 *
 * The facts come from three small files, called marks. A struct mark has the first line and the age of one.
 *
 * - "dlockctl drain" writes the drained mark.
 * - The supervisor of the service writes the unhealthy mark when the service fails here.
 * - The supervisor also keeps the state of the service in a file. When it ends, its unit replaces that file by one that
 *   says only that the service is not watched. */
#include <string.h>

#include "base/os/clock.h"
#include "hold.h"

/* A service that is down everywhere changes its host at most this often. */
#define STAY_DOWN_MS 10000
/* While the service is down, the supervisor rewrites the mark within 5 s. An older mark does not show that it is
 * down. */
#define DOWN_MS 6000
/* The supervisor counts as missing after this time. A restart of it takes less. */
#define NO_SUPERVISOR_MS 3000
/* The host is unhealthy when /run has been full for so long. Even with the shortest lease, the service keeps its
 * floating addresses until then. */
#define RUN_FULL_MS 1500
#define FULL_REASON "/run is full"

/* Updates hold->service, is_supervised and supervisor_has_run from the state file. Returns how long ago the supervisor
 * ended, which is 0 if it runs, or if the service has none. */
static uint64_t track_supervisor(struct hold *hold)
{
        const struct service_state before = hold->service;
        struct mark file = { .reason = "", .age_ms = 0 }; /* stays so if there is no file */

        hold->is_supervised = mark_read_state(hold->options->unit, &file);
        service_state_parse(file.reason, &hold->service); /* "reason" is the first line of any mark */

        /* A supervisor that runs always names the floating addresses, if only as "none". */
        const bool supervisor_runs = *hold->service.addresses != 0;

        if (!supervisor_runs) {
                /* These two describe how the service is set up, which stays true without a supervisor. */
                (void)strcpy(hold->service.addresses, before.addresses);
                (void)strcpy(hold->service.faults[FAULT_OUTSIDE], before.faults[FAULT_OUTSIDE]);
                return file.age_ms; /* the file was written when the supervisor ended */
        }
        if (hold->granted_at_ms != 0)
                hold->supervisor_has_run = true;
        return 0;
}

static bool is_marked_since_grant(const struct hold *hold)
{
        return hold->granted_at_ms != 0 && hold->mark.age_ms < clock_boottime_ms() - hold->granted_at_ms;
}

/* Returns true if /run has been full for a while. The hold then cannot write its new deadline there, and the floating
 * addresses of the service end at the old one. The supervisor cannot report that, because its mark is in /run too. */
static bool track_full_run_directory(struct hold *hold)
{
        if (!hold_lacks_space())
                hold->had_space_at_ms = clock_boottime_ms();
        return clock_boottime_ms() - hold->had_space_at_ms >= RUN_FULL_MS;
}

/* This mark is on the root disk, where a read can take seconds when memory is short. If the lease is in danger, the
 * hold may soon have to kill its units, and must not block. It then keeps the last result. */
static bool read_drained_mark(struct hold *hold)
{
        const bool is_lease_in_danger = hold->hold && dlock_hold_get_state(hold->hold) != DLOCK_HELD;

        return is_lease_in_danger ? hold->standing == HOLD_DRAINED : mark_is_drained(&hold->mark);
}

/* Sets hold->standing, and puts its reason into hold->mark. The first cause that applies counts. */
static void update_standing(struct hold *hold, bool is_full, bool lacks_supervisor)
{
        if (read_drained_mark(hold)) {
                hold->standing = HOLD_DRAINED;
        } else if (is_full || lacks_supervisor) {
                hold->standing = HOLD_UNHEALTHY;
                hold->mark = (struct mark){ 0 };
                (void)strcpy(hold->mark.reason, is_full ? FULL_REASON : "its supervisor does not run");
        } else if (hold->service.fitness == FITNESS_FAILS) {
                hold->standing = HOLD_UNHEALTHY;
                hold->mark = (struct mark){ .reason = "the check fails" };
                /* V17: a host that fails the check of --check-standbys cannot serve. So it passes the lock on even if
                 * it has just done so. */
                hold->stay_until_ms = 0;
        } else {
                /* If "service move" has chosen this host, failures from before the grant do not count. */
                const bool has_failed = mark_is_unhealthy(hold->options->unit, &hold->mark) &&
                                        (!hold->was_moved_here || is_marked_since_grant(hold));

                hold->standing = has_failed ? HOLD_UNHEALTHY : HOLD_HEALTHY;
        }
}

/* A waiter's request for the lock shows other hosts its standing and the state of its service. Returns true if one of
 * them has changed, so that the request is out of date. */
bool hold_read_marks(struct hold *hold)
{
        const enum hold_standing before = hold->standing;
        char state[SERVICE_STATE_BYTES];

        if (!hold->options->unit)
                return false;

        const uint64_t supervisor_absent_ms = track_supervisor(hold);
        /* Without its supervisor, this host would start nothing. But if the supervisor has run since the grant, its
         * absence counts as maintenance, and the holder keeps the lock. */
        const bool lacks_supervisor = supervisor_absent_ms >= NO_SUPERVISOR_MS && !hold->supervisor_has_run;
        const bool is_full = hold->is_supervised && track_full_run_directory(hold);

        if (is_full) {
                hold->service.phase = SERVICE_FAILING;
                (void)strcpy(hold->service.reason, FULL_REASON);
        }
        update_standing(hold, is_full, lacks_supervisor);
        /* hold_move.c keeps a service here for a failing part only as long as that part fails. */
        if (!hold_has_failing_part(hold))
                hold->stays_with_failing_part = false;
        return hold->standing != before || strcmp(hold_format_request_state(hold, state), hold->request_state) != 0;
}

/* Writes why this host does not want the lock. For a healthy host, the only possible reason is a move. */
const char *hold_tell_standing(const struct hold *hold, char text[HOLD_STANDING_BYTES])
{
        const char *cause =
                hold->standing == HOLD_DRAINED ? "this host is drained" : "the service is unhealthy on this host";

        if (hold->standing == HOLD_HEALTHY)
                return strcpy(text, "\"dlockctl service move\" asks for that");
        (void)snprintf(text, HOLD_STANDING_BYTES, "%s%s%s", cause, *hold->mark.reason ? ": " : "", hold->mark.reason);
        return text;
}

/* Returns true if the supervisor has reported since the grant that the service runs, but a part of it fails. */
bool hold_has_failing_part(const struct hold *hold)
{
        return hold->standing == HOLD_UNHEALTHY && hold->mark.kind == MARK_KIND_PART && is_marked_since_grant(hold);
}

/* Returns true if the supervisor has just reported that the service does not run at all, and this host has had the lock
 * for long enough to give up. */
bool hold_is_down(const struct hold *hold)
{
        return hold->standing == HOLD_UNHEALTHY && hold->mark.kind == MARK_KIND_DOWN && hold->mark.age_ms < DOWN_MS &&
               is_marked_since_grant(hold) && clock_boottime_ms() - hold->granted_at_ms >= STAY_DOWN_MS;
}

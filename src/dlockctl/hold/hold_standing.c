#include "hold_standing.h"

#include <string.h>

#include "base/os/clock.h"
#include "hold.h"

/* The supervisor counts as missing after this time. A restart of it takes less. */
#define NO_SUPERVISOR_MS 3000
/* The host is unhealthy when /run has been full for so long. Even with the shortest lease, the service keeps its
 * floating addresses until then. */
#define RUN_FULL_MS 1500
#define FULL_REASON "/run is full"

/* Reads the state file. Returns how long ago the supervisor ended, or 0 if it runs or the service has none. */
static uint64_t track_supervisor(struct hold_standing *standing, const struct hold_facts *facts)
{
        const struct service_state before = standing->service;
        struct mark file = { .reason = "", .age_ms = 0 }; /* stays so if there is no file */

        standing->is_supervised = mark_read_state(facts->unit, &file);
        service_state_parse(file.reason, &standing->service); /* "reason" is the first line of any mark */

        /* A supervisor that runs always names the floating addresses, if only as "none". */
        const bool supervisor_runs = standing->service.addresses[0] != '\0';

        if (!supervisor_runs) {
                /* These two describe how the service is set up, which stays true without a supervisor. */
                (void)strcpy(standing->service.addresses, before.addresses);
                (void)strcpy(standing->service.faults[FAULT_OUTSIDE], before.faults[FAULT_OUTSIDE]);
                return file.age_ms; /* the file was written when the supervisor ended */
        }
        if (facts->granted_at_ms != 0)
                standing->supervisor_has_run = true;
        return 0;
}

/* Returns true if /run has been full for a while. The hold then cannot write its new deadline there, and the floating
 * addresses of the service end at the old one. The supervisor cannot report that, because its mark is in /run too. */
static bool track_full_run_directory(struct hold_standing *standing)
{
        if (!hold_lacks_space())
                standing->had_space_at_ms = clock_boottime_ms();
        return clock_boottime_ms() - standing->had_space_at_ms >= RUN_FULL_MS;
}

/* This mark is on the root disk, where a read can take seconds when memory is short. If the lease is in danger, the
 * hold may soon have to kill its units, and must not block. It then keeps the last result. */
static bool read_drained_mark(struct hold_standing *standing, const struct hold_facts *facts)
{
        const bool is_lease_in_danger = facts->renewals && dlock_hold_get_state(facts->renewals) != DLOCK_HELD;

        if (is_lease_in_danger)
                return standing->health == HOLD_DRAINED;
        return mark_is_drained(&standing->mark);
}

/* Returns true if the supervisor has marked the service as unhealthy, and that mark counts. */
static bool read_unhealthy_mark(struct mark *mark, const struct hold_facts *facts)
{
        if (!mark_is_unhealthy(facts->unit, mark))
                return false;
        if (!facts->was_moved_here)
                return true;
        /* A person has chosen this host, so only failures since the grant count. */
        return facts->granted_at_ms != 0 && mark->age_ms < clock_boottime_ms() - facts->granted_at_ms;
}

/* For a cause that has no mark of its own. */
static void set_unhealthy(struct hold_standing *standing, const char *reason)
{
        standing->health = HOLD_UNHEALTHY;
        standing->mark = (struct mark){ .kind = MARK_KIND_PLAIN };
        (void)strcpy(standing->mark.reason, reason);
}

void hold_standing_update(struct hold_standing *standing, const struct hold_facts *facts)
{
        const uint64_t supervisor_absent_ms = track_supervisor(standing, facts);
        /* Without its supervisor, this host would start nothing. But if the supervisor has run since the grant, its
         * absence counts as maintenance, and the holder keeps the lock. */
        const bool lacks_supervisor = supervisor_absent_ms >= NO_SUPERVISOR_MS && !standing->supervisor_has_run;
        const bool is_full = standing->is_supervised && track_full_run_directory(standing);

        if (is_full) {
                standing->service.phase = SERVICE_FAILING;
                (void)strcpy(standing->service.reason, FULL_REASON);
        }

        /* The first cause that applies counts. */
        standing->is_unfit = false;
        if (read_drained_mark(standing, facts)) {
                standing->health = HOLD_DRAINED;
        } else if (is_full) {
                set_unhealthy(standing, FULL_REASON);
        } else if (lacks_supervisor) {
                set_unhealthy(standing, "its supervisor does not run");
        } else if (standing->service.fitness == FITNESS_FAILS) {
                set_unhealthy(standing, "the check fails");
                standing->is_unfit = true;
        } else if (read_unhealthy_mark(&standing->mark, facts)) {
                standing->health = HOLD_UNHEALTHY;
        } else {
                standing->health = HOLD_HEALTHY;
        }
}

const char *hold_standing_describe(const struct hold_standing *standing, char text[HOLD_STANDING_BYTES])
{
        const char *cause =
                standing->health == HOLD_DRAINED ? "this host is drained" : "the service is unhealthy on this host";

        /* For a healthy host, the only possible reason is a move. */
        if (standing->health == HOLD_HEALTHY)
                return strcpy(text, "\"dlockctl service move\" asks for that");
        if (standing->mark.reason[0] == '\0')
                return strcpy(text, cause);
        (void)snprintf(text, HOLD_STANDING_BYTES, "%s: %s", cause, standing->mark.reason);
        return text;
}

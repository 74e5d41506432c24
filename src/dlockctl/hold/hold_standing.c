#include "hold_standing.h"

#include <string.h>

#include "base/os/clock.h"
#include "dlock.h"
#include "dlockctl/host/marks.h"
#include "hold_record.h"

/* The supervisor counts as missing after this time. A restart of it takes less. */
#define NO_SUPERVISOR_MS 3000
/* A holder whose supervisor has run waits longer, so that a slow restart of it does not move a service that works. */
#define LOST_SUPERVISOR_MS 60000
/* The host is unhealthy when /run has been full for so long. Even with the shortest lease, the service keeps its
 * floating addresses until then. */
#define RUN_FULL_MS 1500

/* --- the supervisor --- */

/* What the state file says. Without the file, the service has no supervisor. */
struct state_file {
        bool exists;
        bool supervisor_runs;
        uint64_t supervisor_absent_ms; /* how long ago it ended; 0: it runs, or there is none */
        struct service_state service;
};

static struct state_file read_state_file(const char *unit, const struct service_state *before)
{
        struct mark content = { .reason = "", .age_ms = 0 }; /* stays so if there is no file */
        struct state_file file = { .service = *before };

        file.exists = mark_read_state(unit, &content);
        service_state_parse(content.reason, &file.service); /* "reason" is the first line of any mark */
        /* A supervisor that runs always names the floating addresses, if only as "none". */
        file.supervisor_runs = file.service.addresses[0] != '\0';
        if (file.supervisor_runs)
                return file;

        file.supervisor_absent_ms = content.age_ms; /* the file was written when the supervisor ended */
        /* These two describe how the service is set up, which stays true without a supervisor. */
        (void)strcpy(file.service.addresses, before->addresses);
        (void)strcpy(file.service.faults[FAULT_OUTSIDE], before->faults[FAULT_OUTSIDE]);
        /* A restart of the supervisor, as in an upgrade, must not expose a slow start to a move. */
        file.service.start = before->start;
        return file;
}

/* --- faults that no mark reports --- */

enum host_fault {
        HOST_FAULT_NONE,
        HOST_FAULT_BARRED,
        HOST_FAULT_FULL,
        HOST_FAULT_NO_SUPERVISOR,
        HOST_FAULT_UNFIT,
};

static const char *const fault_reasons[] = {
        [HOST_FAULT_BARRED] = "it lacks a unit of the service",
        [HOST_FAULT_FULL] = "/run is full",
        [HOST_FAULT_NO_SUPERVISOR] = "its supervisor does not run",
        [HOST_FAULT_UNFIT] = "the check fails",
};

/* Returns the first fault that applies. */
static enum host_fault find_fault(const struct hold_standing *standing, uint64_t supervisor_absent_ms)
{
        if (service_state_is_barred(&standing->service))
                return HOST_FAULT_BARRED;
        /* With a full /run, the hold cannot write its new deadline, and the floating addresses of the service end at
         * the old one. The supervisor cannot report that, because its mark is in /run too. */
        if (standing->is_supervised && clock_boottime_ms() - standing->had_space_at_ms >= RUN_FULL_MS)
                return HOST_FAULT_FULL;
        /* Without its supervisor, this host would start and restart nothing. */
        if (supervisor_absent_ms >= (standing->supervisor_has_run ? LOST_SUPERVISOR_MS : NO_SUPERVISOR_MS))
                return HOST_FAULT_NO_SUPERVISOR;
        if (standing->service.fitness == FITNESS_FAILS)
                return HOST_FAULT_UNFIT;
        return HOST_FAULT_NONE;
}

/* --- the health --- */

/* This mark is on the root disk, where a read can take seconds when memory is short. If the lease is in danger, the
 * hold may soon have to kill its units, and must not block. It then keeps the last result. */
static bool read_drained_mark(struct mark *mark, const struct hold_facts *facts, enum hold_health before)
{
        const bool is_lease_in_danger = facts->renewals && dlock_hold_get_state(facts->renewals) != DLOCK_HELD;

        if (is_lease_in_danger)
                return before == HOLD_DRAINED;
        return mark_is_drained(mark);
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

/* Returns the health, and puts its reason into the mark. The first cause that applies counts. */
static enum hold_health read_health(struct mark *mark, const struct hold_facts *facts, enum hold_health before,
                                    enum host_fault fault)
{
        if (read_drained_mark(mark, facts, before))
                return HOLD_DRAINED;
        if (fault != HOST_FAULT_NONE) {
                *mark = (struct mark){ .kind = MARK_KIND_PLAIN };
                (void)strcpy(mark->reason, fault_reasons[fault]);
                return HOLD_UNHEALTHY;
        }
        return read_unhealthy_mark(mark, facts) ? HOLD_UNHEALTHY : HOLD_HEALTHY;
}

void hold_standing_update(struct hold_standing *standing, const struct hold_facts *facts)
{
        const struct state_file file = read_state_file(facts->unit, &standing->service);

        standing->is_supervised = file.exists;
        standing->service = file.service;
        service_state_set_fault(&standing->service, FAULT_LACKED, facts->lack ?: "");
        if (file.supervisor_runs && facts->granted_at_ms != 0)
                standing->supervisor_has_run = true;
        if (standing->is_supervised && !hold_lacks_space())
                standing->had_space_at_ms = clock_boottime_ms();

        const enum host_fault fault = find_fault(standing, file.supervisor_absent_ms);

        /* No start can succeed with such a fault, so none is worth waiting for. */
        if (fault != HOST_FAULT_NONE)
                standing->service.start = START_ORDINARY;
        if (fault == HOST_FAULT_FULL) {
                standing->service.phase = SERVICE_FAILING;
                (void)strcpy(standing->service.reason, fault_reasons[fault]);
        }
        standing->health = read_health(&standing->mark, facts, standing->health, fault);
        standing->is_unfit =
                standing->health == HOLD_UNHEALTHY && (fault == HOST_FAULT_UNFIT || fault == HOST_FAULT_BARRED);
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

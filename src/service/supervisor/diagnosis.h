/* diagnosis.h - finds out which units of a service do not run, and why, on the host that has the service's lock.
 *
 * The "members" are all units that may run only on that host. The "watched" units are those that must keep running
 * there (watched.h). The array "restarts" has an element for each watched unit, in the same order, which tells how
 * systemd has restarted that unit.
 *
 * These functions only ask systemd, and change nothing. Their results are valid only if systemd->error is 0 afterwards.
 * Each returned unit points into the arguments. All times are on CLOCK_MONOTONIC, and granted_at_ms is the time at
 * which this host got the lock. */
#pragma once

#include "restarts.h"
#include "watched.h"

/* Each field is the first watched unit in that condition, or NULL. If all are NULL, the whole service runs. */
struct idle_units {
        const struct unit *stopping;
        const struct unit *dead;    /* it should run, but it is off, and systemd will not start it */
        const struct unit *crashed; /* it has crashed or keeps exiting, and systemd is about to restart it */
        const struct unit *starting;
};

struct last_start {
        uint64_t at_ms;   /* when a watched unit last became active */
        bool has_settled; /* all watched units have run for long enough to count as started */
};

struct idle_units diagnose_idle_units(struct systemd *systemd, const struct service_units *names,
                                      const struct units *watched, const struct restarts *restarts,
                                      uint64_t granted_at_ms);
/* Returns true if the service, or the unit of its floating addresses, has been off ever since the grant. */
bool diagnose_never_started(struct systemd *systemd, const struct service_units *names, const struct units *watched,
                            uint64_t granted_at_ms);
/* Returns the unit to blame for a dead one, which may be that unit itself. For example, a service just stays inactive
 * if its mount fails, and then the mount is the cause. started_at_ms is when the supervisor last started the
 * service. */
const struct unit *diagnose_cause(struct systemd *systemd, const struct units *members, const struct unit *dead,
                                  uint64_t started_at_ms);
/* Returns the unit that holds up the start or stop of "unit", which may be that unit itself. "phase" is UNIT_STARTING
 * or UNIT_STOPPING. */
const struct unit *diagnose_awaited(const struct units *members, const struct unit *unit, enum unit_phase phase);
/* Call this only if the whole service runs. */
struct last_start diagnose_last_start(struct systemd *systemd, const struct units *watched,
                                      const struct restarts *restarts, uint64_t now_ms);

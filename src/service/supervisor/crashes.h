/* crashes.h - counts the crashes of a service, in order to tell people of a crash loop (ADD-ONS.md O18).
 *
 * A "crash" is an unexpected end of a service that had reached the phase "running". An end is expected if the unit has
 * exited cleanly, or if a command or RuntimeMaxSec= has asked for it. Crashes that follow each other closely form a
 * "series". Each host reports its series to the cluster, also after the service has moved away, so that a crash loop
 * stays one problem.
 *
 * Crashes never move the service. remedy.h counts "failures" for that, and one end of a unit can be both. */
#pragma once

#include "bus/systemd.h"
#include "format/service_state.h"

/* It begins as all zero. The count itself is in struct service_state, which the host reports. */
struct crash_series {
        bool has_run;        /* the phase has been "running" since this host got the lock, and since the last crash */
        uint64_t seen_at_ms; /* when a crash was last seen */
        uint64_t ends_at_ms; /* when the series ends, unless another crash follows */
};

/* Counts this end of a unit, if it was a crash. Call it again and again until the unit starts. Only the first call
 * raises the count. The others extend the series, because the pause before a restart is no calm time. */
void crashes_note_end(struct crash_series *series, const struct unit_end *end, uint64_t now_ms, uint64_t wall_ms,
                      struct service_state *state);
/* Call this whenever the phase has been chosen. */
void crashes_note_phase(struct crash_series *series, enum service_phase phase, bool holds_lock);
/* Sets the count to 0 if the series is over. */
void crashes_expire(const struct crash_series *series, uint64_t now_ms, struct service_state *state);

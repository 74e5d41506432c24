/* hold_standing.h - finds the "standing" of this host: whether it is healthy, unhealthy or drained.
 *
 * Each host of a service runs two programs. The "hold" waits for the service's lock, and keeps it from the "grant" on.
 * The "supervisor" starts and watches the service on the host that has the lock. The hold updates its standing several
 * times a second, and move_rules.h then decides from it whether another host should run the service.
 *
 * The facts come from three small files, called marks. A struct mark has the first line and the age of one.
 *
 * - "dlockctl drain" writes the drained mark.
 * - The supervisor of the service writes the unhealthy mark when the service fails here.
 * - The supervisor also keeps the state of the service in a file. When it ends, its unit replaces that file by one that
 *   says only that the service is not watched. */
#pragma once

#include "format/mark.h"
#include "format/service_state.h"

#define HOLD_STANDING_BYTES (LIMIT_NOTE_BYTES + 64)

enum hold_health { HOLD_HEALTHY, HOLD_UNHEALTHY, HOLD_DRAINED };

/* It begins as all zero. Times are on CLOCK_BOOTTIME. */
struct hold_standing {
        enum hold_health health;
        struct mark mark;             /* has the reason if the host is unhealthy or drained */
        bool is_unfit;                /* that reason is a lack, or a failed check of --check-standbys */
        struct service_state service; /* as the supervisor last wrote it */
        bool is_supervised;           /* the service has a supervisor, which may be stopped */
        bool supervisor_has_run;      /* at any time since the grant */
        uint64_t had_space_at_ms;     /* when /run last had free space */
};

/* What the standing depends on, besides the files. */
struct hold_facts {
        const char *unit;            /* the unit of the hold, such as dlock-hold@app.service */
        struct dlock_hold *renewals; /* renews the lease; NULL: the lock is not held */
        uint64_t granted_at_ms;      /* 0: the hold waits for the lock */
        bool was_moved_here;         /* "dlockctl service move" has chosen this host */
        const char *lack;            /* a unit of the service that this host lacks; "" or NULL: none */
};

/* Reads the files again. */
void hold_standing_update(struct hold_standing *standing, const struct hold_facts *facts);
/* Writes why this host does not want the lock, such as "this host is drained: new disk". Returns text. */
const char *hold_standing_describe(const struct hold_standing *standing, char text[HOLD_STANDING_BYTES]);

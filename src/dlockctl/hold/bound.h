/* bound.h - the units that systemd stops when a unit stops, and their processes.
 *
 * systemd tells over its bus which units these are. Their cgroups show whether they have ended, and can kill them, even
 * if systemd hangs. No function here waits for longer than patience_ms. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BOUND_UNITS_MAX 256
#define BOUND_NAME_MAX 255 /* bytes of a unit's name, the limit of systemd */

struct bound_unit {
        char name[BOUND_NAME_MAX + 1];
        char *cgroup;     /* path below the root of cgroups; NULL: the unit has no processes */
        uint64_t stop_us; /* TimeoutStopSec=; UINT64_MAX: infinity; 0: the unit has none */
        bool active;      /* or starting or stopping, at the last look */
        bool loose;       /* stops if somebody stops the main unit, but not if the main unit fails */
        bool told;        /* its problem was logged; bound_look keeps this flag */
};

struct bound {
        const char *unit; /* the main unit */
        struct bound_unit *units;
        size_t count;
        bool stopping; /* systemd stops the main unit, and starts no bound unit any more */
        uint32_t patience_ms;
        struct sd_bus *bus;
        char problem[256]; /* why the last look failed */
};

/* unit: NULL: no main unit, so no unit is bound to it. */
void bound_begin(struct bound *bound, const char *unit, uint32_t patience_ms);
void bound_end(struct bound *bound);

/* Asks systemd for the bound units and their states. False: no answer in time. Then problem says why, and the units are
 * as before. */
bool bound_look(struct bound *bound);
/* Adds a unit from a record, as active. False: an invalid name or cgroup, or too many units. */
bool bound_add(struct bound *bound, const char *name, const char *cgroup);

/* The first unit that is active or has processes. looked: the states are fresh; if not, only mounts count as active.
 * NULL: all units have ended. */
const struct bound_unit *bound_first_alive(const struct bound *bound, bool looked);
/* Sends SIGKILL to the processes of all units, or only to those that inactive units have left behind. */
void bound_kill(const struct bound *bound, bool all);

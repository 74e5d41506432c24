/* bound_unit.h - reads from systemd what "dlockctl hold" must know in order to stop one unit in time.
 *
 * "dlockctl hold" keeps a lock for the units that are "bound" to its own unit, the "main unit" (bound.h). When the
 * lease runs out, it kills their processes, which ends the work of a daemon. But some work needs no process: a file
 * system stays mounted, and the network interface of wg-quick@ stays up. Only the stop command of the unit undoes such
 * work. So a unit without a daemon is "spared": it is not killed, and its stop command can finish (ADD-ONS.md V9).
 *
 * The units are read again and again, and one such pass is a "look". A result is valid only if systemd->error is 0
 * afterwards. After the first error, further questions return at once, so no single answer needs a check. */
#pragma once

#include "bus/systemd.h"

/* A bound unit, as it was at the last look. */
struct bound_unit {
        char name[UNIT_NAME_BYTES];
        char *cgroup; /* path below the root of cgroups; NULL: the unit has no processes */

        /* Its settings. */
        uint64_t stop_us; /* TimeoutStopSec=; UINT64_MAX: infinity; 0: the unit has none */
        bool by_command;  /* it is a service that stays active without a process, until its stop command has run */
        bool loose;       /* it stops if somebody stops the main unit, but not if the main unit fails */
        bool told;        /* hold.c has checked these settings, and need not warn of them again */

        /* Its state. */
        bool active; /* it has not finished stopping */
        bool stop_has_begun;
        bool stop_failed; /* its stop command has failed, which is checked only if by_command is set */
        bool is_spared;   /* it must not be killed, because it runs nothing but its stop command */
};

/* Fills a new struct that has only its name, except for "loose" and "told". Returns false if the unit's cgroup is not
 * safe. The caller frees unit->cgroup in any case. Even a unit that has not started yet gets one.
 *
 * "before" is the same unit at the last look, or NULL if it is new. stopping_main is the name of the main unit if that
 * is stopping, and else NULL. */
bool bound_unit_read(struct systemd *systemd, struct bound_unit *unit, const struct bound_unit *before,
                     const char *stopping_main);

/* The hold kills all processes in a cgroup. Returns false if its path could lead out of the unit, as "/a/.." does. */
bool bound_unit_is_safe_cgroup(const char *path);
/* Returns true if a unit with this ActiveState= is stopping, or has stopped. */
bool bound_unit_has_stop_begun(const char *active_state);

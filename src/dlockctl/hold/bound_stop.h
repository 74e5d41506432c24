/* bound_stop.h - tells whether the units that depend on a lock have stopped, and kills them.
 *
 * "dlockctl hold" lists these "bound" units by asking systemd, which is called a "look" (bound.h). The functions here
 * use only the result of the last look, and the cgroups of the units. So they work even if systemd hangs.
 *
 * Three kinds of unit get special treatment:
 * - A "spared" unit runs nothing but its stop command, such as umount(8). It is never killed, because only that command
 *   undoes the unit's work (ADD-ONS.md V9).
 * - dlock-disk@, the "guard", has only a stop command, which ends other processes that use the service's disks.
 * - dlock-address@ keeps the floating IP addresses of the service. */
#pragma once

#include "bound.h"

/* Returns a unit that has not stopped yet, or NULL. "looked" says whether the last look has succeeded. */
const struct bound_unit *bound_first_alive(const struct bound *bound, bool looked);
/* Returns true for the guard, which stops when the disks of the service are free. */
bool bound_is_disk(const struct bound_unit *unit);
/* Returns true for dlock-address@. It is never killed, because it must delete its addresses. */
bool bound_is_address(const struct bound_unit *unit);
/* Returns true if the last look has found nothing left but stop commands that still run, or have failed. */
bool bound_only_commands_left(const struct bound *bound);
/* Returns false for a spared unit. */
bool bound_may_kill(const struct bound_unit *unit);

/* Kills the processes that stopped units have left behind. The last look must be fresh, because a unit that was
 * inactive then may have started since. */
void bound_kill_leftovers(const struct bound *bound);
/* Call this when the time for an orderly stop is over. It ends the processes of all units that are not spared, and
 * tells the guard to kill the users of the disks at once (ADD-ONS.md V19). It does not wait, and can be repeated. */
void bound_kill_all(struct bound *bound);

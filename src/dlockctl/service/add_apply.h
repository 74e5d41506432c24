/* add_apply.h - compares the plan of "dlockctl service add" with this host, and carries it out.
 *
 * The plan has two kinds of drop-ins. Each unit in the "group" of the service gets a "gate", which lets it start only
 * on the host with the lock. Three units of dlock, the "parts", get their settings: the "hold" (PART_HOLD) holds the
 * lock or waits for it, the "supervisor" (PART_CHECK) starts and stops the group, and PART_ADDRESS sets the floating
 * addresses. A fourth unit, the "guard", ends the processes that would keep a disk from being unmounted. */
#pragma once

#include "add_plan.h"

/* Returns true if the drop-in of this part is not the planned one. */
bool add_part_differs(const struct add_plan *plan, enum part part);

/* Returns true if this command has something to change. That may be a drop-in. Without --again, it may also be the gate
 * of a former member, the rest of an interrupted command, or a supervisor or hold that is off. */
bool add_plan_differs(struct systemd *systemd, const struct add_plan *plan);

/* Writes the drop-ins, enables the supervisor, and makes it use them. has_changes is what add_plan_differs() returned
 * before the command changed anything. A failure exits with a message, and the command can then be repeated. */
void add_apply_plan(struct systemd *systemd, const struct add_plan *plan, bool has_changes);

/* The same for --again, which each upgrade of the package runs. It takes no gate away, and leaves a supervisor off if
 * the administrator has turned it off. */
void add_apply_again(const struct add_plan *plan, bool has_changes);

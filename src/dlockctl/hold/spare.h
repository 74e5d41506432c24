/* spare.h - decides whether an active unit is spared when the lease of its service runs out (ADD-ONS.md V9).
 *
 * A daemon must be killed then, but a stop command such as umount(8) must finish. So a unit is spared if it has no
 * daemon. The processes of a command can be mistaken for one. The functions therefore also get was_spared, which is
 * their last result for this unit. */
#pragma once

#include "bound_unit.h"

bool spare_applies_to_mount(struct systemd *systemd, const struct bound_unit *unit, bool was_spared);
/* This is for a service with unit->by_command, which usually has no daemon. */
bool spare_applies_to_service(struct systemd *systemd, const struct bound_unit *unit, bool was_spared);

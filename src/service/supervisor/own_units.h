/* own_units.h - keeps dlock's own units from disturbing a host that does not have the lock of their service.
 *
 * The "hold unit", dlock-hold@, waits for that lock. The "address unit", dlock-address@, keeps floating addresses. */
#pragma once

#include "watched.h"

/* Cancels the start job of a hold unit that waits for the lock (ADD-ONS.md V3). The unit keeps waiting all the same. A
 * job that never ends would block the boot, apt and systemctl. */
void own_units_cancel_start(struct systemd *systemd, const struct unit *hold);
/* Resets both units if a lost lease has left them failed. systemd would otherwise call the whole host "degraded". */
void own_units_reset(struct systemd *systemd, const struct service_units *names, const struct unit *hold);

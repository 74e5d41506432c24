/* advice.h - what "dlockctl service add" warns of. Each of these setups may be meant, so none is refused.
 *
 * A service runs only on the "holder" of its lock, and its other hosts are "standbys". Its "group" is the units that
 * move with it, such as its mounts. "setup" has its names. The warnings go to standard error. */
#pragma once

#include "service.h"

/* Warns of each floating address (--address) that another machine uses. Call it before "add" changes anything, with a
 * view that has read the service. */
void advise_on_addresses(const struct view *view, const char *const addresses[], size_t count);

/* Warns of what can destroy data: disks that two hosts could mount, and containers that could run twice. */
void advise_on_data(struct systemd *systemd, const struct setup *setup, const struct group *group);

/* Does the same, and also warns of slow stops, of related services with other locks, and of mounts in no group. */
void advise_on_group(struct systemd *systemd, const struct setup *setup, const struct group *group);

/* For --check-standbys, on a host where the group is stopped: runs the check, and warns if it fails. drop_in is the
 * text that sets the check. */
void advise_on_standby_check(struct systemd *systemd, const struct setup *setup, const struct group *group,
                             const char *drop_in, const char *command);

/* Warns if the supervisor's drop-in has both --prefer and --grace. */
void advise_on_preference(const struct setup *setup, const char *drop_in);

/* refuse.h - what "dlockctl service add" refuses before it changes anything.
 *
 * The checks are independent. One that fails exits, with a message that says what would work.
 *
 * "setup" has the names of the service and of the units that dlock adds to it, such as PART_HOLD, which holds its lock.
 * The "group" is the service with the units that move with it, such as its mounts. */
#pragma once

#include "service.h"

/* Refuses an invalid --check or --address. Without --print, it also refuses an address that this host cannot take. */
void service_check_arguments(const struct service_options *options, const struct setup *setup);

/* Refuses an --address that belongs to a member of the cluster. */
void service_check_members(const struct tool *tool);

/* Refuses a unit that is missing, that is no real service, or that something other than the lock would start. */
void service_check_unit(struct systemd *systemd, const struct setup *setup);

/* Refuses a disk that another service also uses. Each has its own lock, so two hosts could mount it at once
 * (ADD-ONS.md V20). With --again it only warns. */
void service_check_disks(const struct service_options *options, struct systemd *systemd, const struct setup *setup,
                         const struct group *group);

/* For "drain" and "service stop": refuses a --reason that cannot be the note of a lock. reason may be NULL. */
void service_check_reason(const char *reason);

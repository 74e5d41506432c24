/* group_leavers.h - finds the units that have left the group of a service, and must lose their gates (ADD-ONS.md V28).
 *
 * A unit with Requires= on the service joins its group unasked (group.h). If it must run on each host, its
 * administrator writes Wants= instead. It then leaves the group unasked too.
 *
 * But a unit also drops out of the group by accident, as when a line vanishes from /etc/fstab, or a unit file is
 * missing during an upgrade. Without its gate, it would run on all hosts, over an empty mount point. So a "leaver" must
 * show that it has left on purpose, in one of these ways:
 *
 * - It has Wants= on a member.
 * - It depends on another leaver.
 * - It is a job, which can only have joined by a dependency of its own.
 *
 * A mount is never a leaver. Nor is a unit that depends on a missing or gated unit, or whose disk has left the group.
 * Such units lose their gates only when a person repeats "dlockctl service add". */
#pragma once

#include "group.h"

/* Returns the units and templates whose gates must be deleted, each with a newline after it. The result is a phrase
 * (base/phrase.h), and is valid only if systemd->error is 0 afterwards. */
char *group_list_leavers(struct systemd *systemd, const struct group *group);

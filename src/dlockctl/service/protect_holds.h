/* protect_holds.h - sets the rules that no "service add" sets (ADD-ONS.md V30).
 *
 * A hold unit that was set up by hand runs without root, and so cannot reserve its lock itself. And a new cluster has
 * no rules, although the host keeps its services. report/reservation.h says which rule a lock gets. */
#pragma once

#include "dlockctl/tool.h"

/* "dlockctl service protect NAME", which dlock-hold-rule@NAME runs. It waits until the cluster answers. */
void service_protect(struct tool *tool, char **operands);
/* For a host that has just made or joined a cluster, whose node has this socket. Reserves the locks of its hold units,
 * and lets dlock-reboot do the same. After a failure it only warns. */
void protect_holds_in_new_cluster(const struct tool *tool, const char *socket);

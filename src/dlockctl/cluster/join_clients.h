/* join_clients.h - lets the programs of a clone begin anew, when it joins the cluster of its original.
 *
 * libdlock remembers the highest index of the log that it has seen, and accepts no older answer. It forgets that index
 * when the id of the cluster changes. But a clone has the id of its original. If the clone has come to entry 900 and
 * the original to entry 40, a program that goes on running waits in vain for entry 900 (SAFETY.md K11).
 *
 * A file says that the restart is due. So a join that was interrupted still does it when it is repeated, although the
 * clone's node is gone by then. These functions only warn of a failure. */
#pragma once

#include "join_nodes.h"

/* Call these before the old nodes are ended, and if they have come back. They do nothing unless the host is a clone. */
void join_clients_plan_restart(const struct join_plan *plan);
void join_clients_cancel_restart(const struct join_plan *plan);

/* If the restart is due, this restarts dlock's own units, and says what is left for a person to do. Call it when no old
 * node runs any more. */
void join_clients_restart(void);

/* join_wait.h - the last step of "dlockctl join": waits until the node of this host takes part in its cluster.
 *
 * A new node begins as a "learner", which copies the locks of the cluster. When it has caught up, the leader gives it a
 * vote, unless the cluster has enough voters. A "guest" never gets one. A "witness" votes, but serves no clients. */
#pragma once

#include "join.h"

/* Returns true when the node votes, and false when it has caught up but gets no vote. Exits with a message if the node
 * was removed, or if it takes longer than --timeout. For a voter, it also warns of other voters that it cannot reach.
 *
 * dlock is connected to the node. It is NULL for a node without a socket for clients, such as a witness. */
bool join_wait(const struct tool *tool, const struct join_member *member, struct dlock *dlock);

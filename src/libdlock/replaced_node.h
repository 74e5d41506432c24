/* replaced_node.h - lets a running program go on when its node of "dlockd --dev" is replaced by an empty one, as when a
 * container loses its volume.
 *
 * The new node is a new cluster. It knows none of the handle's locks, and its tokens may repeat. So each hold is lost
 * at once, and no open request may name a token or a session of the former cluster (SAFETY.md A9). */
#pragma once

#include "base/id128.h"
#include "dlock.h"

/* Call this when a node of the cluster "id" has refused the handle. Returns true if the handle now expects that
 * cluster. The caller then closes the connection, and the open requests go to the new node. */
bool replaced_node_follow(struct dlock *dlock, struct id128 id);

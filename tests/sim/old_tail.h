/* old_tail.h - entries that a leader of an old release has written, and had not committed when it was upgraded.
 *
 * In them, an HTTP holder acquires and releases a lock. Below LEVEL_TRANSIENT, the table then keeps the holder's id,
 * and from that level on it does not. So a table shows at which level the entries were applied (SAFETY.md M8). */
#pragma once

#include "sim.h"

#define OLD_TAIL_CLIENT "web-0000000b-7-old"

/* Appends them to the log on the node's disk, in the term of disk_grow_cluster. The node must not run yet. */
void old_tail_write(struct sim_node *node);
bool old_tail_has(const struct lock_change *change);

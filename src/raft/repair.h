/* repair.h - what Raft does while a node's lock table is damaged (SAFETY.md U5, U6).
 *
 * Only the table of such a node is wrong. Its log, its term and its vote are sound, so it still acknowledges entries
 * and votes. But it applies no more entries. The leader repairs it by sending a snapshot, and the node accepts any
 * snapshot that is newer than its table.
 *
 * A damaged node should not lead, because it cannot decide requests. But it may have the newest log, and then no other
 * node can win an election. So it still campaigns, but later than the others. If it wins, it proposes no changes and
 * sends no snapshot. It only replicates its log, and then hands leadership to another voter. */
#pragma once

#include "raft/raft.h"

/* Tells Raft that this node's table is damaged. Installing a snapshot ends that state. */
void raft_mark_damaged(struct raft *raft);
/* Call this each time a member reports that it is damaged, which it does at least once in each election timeout. The
 * parameter "applied" is the index of the last entry that the member has applied. If this node leads, it arranges to
 * send the member a snapshot with a higher index. Otherwise this function does nothing. */
void raft_repair_member(struct raft *raft, uint64_t node, uint64_t applied);

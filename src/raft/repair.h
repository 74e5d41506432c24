/* repair.h - consensus while the state of a node is damaged (U5, U6).
 *
 * The log, the term and the vote of such a node are sound, so it acknowledges, commits and votes as before.
 * It applies nothing more, and accepts any snapshot that is newer than its state. That snapshot ends the damage.
 *
 * Its log may be the only one that can win an election. So it campaigns late, as a witness does.
 * As leader, it proposes nothing and sends no snapshot. It replicates its log, and hands over. */
#pragma once

#include "raft/raft.h"

void raft_mark_damaged(struct raft *raft);
/* A damaged member needs a snapshot after this index. It repeats that once in an election timeout, or more often.
 * Only a leader acts on it. */
void raft_repair_member(struct raft *raft, uint64_t node, uint64_t applied);

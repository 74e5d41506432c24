/* rollback_guard.h - a voter that was set back to an older copy of its database (P10, P11).
 *
 * Raft is safe only if a voter keeps what it has acknowledged. A voter that has lost a part of it must not help to
 * elect a leader that lacks the same part. It cannot know of the loss by itself, so the others tell it. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct raft;
struct raft_message;

/* The end of a log. */
struct raft_acked {
        uint64_t log_term, index;
};

/* The newest committed entry that the voter has acknowledged to this node. NULL: none is known. */
const struct raft_acked *raft_acked_of(const struct raft *raft, uint64_t node);
/* The same for all voters. ret_all_acked[i] belongs to ret_nodes[i], which is 0 for an unused place. */
void raft_all_acked(struct raft *raft, uint64_t ret_nodes[LIMIT_VOTERS], struct raft_acked ret_all_acked[LIMIT_VOTERS]);
/* Before the first event: restores one place that raft_all_acked returned before a restart. */
void raft_restore_acked(struct raft *raft, size_t place, uint64_t node, const struct raft_acked *acked);
/* Another node reports what this node has acknowledged to it. */
void raft_recall(struct raft *raft, uint64_t node, const struct raft_acked *acked);
/* Returns the last node whose report proved that this node was set back, or 0. ret_acked gets the report. */
uint64_t raft_set_back(const struct raft *raft, struct raft_acked *ret_acked);

/* Before the first event: the database is a copy, which may be an older one. */
void raft_doubt_log(struct raft *raft);
/* True until the node has caught up with a leader, or leads. */
bool raft_doubts_log(const struct raft *raft);

/* The message is from a leader that lacks an entry that this node knows as committed. This node must not follow it. */
bool raft_contradicts(const struct raft *raft, const struct raft_message *message);

/* rollback_guard.h - protects elections from a voter that was rolled back to an older copy of its database.
 *
 * Raft is safe only if a voter never forgets an entry that it has acknowledged. A voter forgets entries when somebody
 * restores its host from a disk snapshot or a file backup. It could then help to elect a leader that lacks a committed
 * entry, and a lock could get two holders. Three checks guard against that:
 *
 * - A leader remembers each voter's acked index: the newest committed entry that the voter has acknowledged. It sends
 *   that index to the voter whenever their link comes up again. A voter that lacks the entry knows that it was rolled
 *   back. From then on, it votes only for candidates whose log reaches that entry (SAFETY.md P10).
 * - A node that finds that its database file is a copy doubts its log. It votes for nobody until it has caught up with
 *   a leader, or knows where the logs of all other voters end (SAFETY.md P11).
 * - A leader that lacks a committed entry may be elected all the same. A node that notices the missing entry stops. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct raft;
struct raft_message;

/* A position in a log: the term and the index of an entry. */
struct raft_acked {
        uint64_t log_term, index;
};

/* What this node knows about the log of another voter. */
struct voter_record {
        uint64_t node;             /* the id of that voter; 0: the record is unused */
        struct raft_acked acked;   /* its acked index; zero: unknown */
        bool knows_log_end;        /* it has asked for a vote while this node doubted its log */
        struct raft_acked log_end; /* its last entry at that time */
};

/* This is raft->guard. It begins as zeros, and only rollback_guard.c uses it. */
struct rollback_guard {
        struct voter_record voters[LIMIT_VOTERS];
        struct raft_acked lost; /* the newest entry that this node has acknowledged and then lacked, or zero */
        uint64_t lost_reporter; /* the id of the node that has reported that entry */
        bool doubts_log;
};

/* Returns the newest committed entry that this voter has acknowledged to this node, or NULL if none is known. */
const struct raft_acked *raft_acked_of(const struct raft *raft, uint64_t node);
/* Returns the acked indexes of all voters, so that the caller can store them. ret_all_acked[i] belongs to the voter
 * ret_nodes[i], and ret_nodes[i] is 0 if that element is unused. */
void raft_all_acked(struct raft *raft, uint64_t ret_nodes[LIMIT_VOTERS], struct raft_acked ret_all_acked[LIMIT_VOTERS]);
/* Restores one element that raft_all_acked returned before a restart. Call it before Raft handles its first message or
 * timer. The parameter "place" is the element's position in the arrays. */
void raft_restore_acked(struct raft *raft, size_t place, uint64_t node, const struct raft_acked *acked);
/* Forgets all that raft_restore_acked has restored. */
void raft_forget_acked(struct raft *raft);
/* Call this when another node reports what this node once acknowledged to it. The parameter "node" is the id of the
 * reporting node. If this node's log does not reach *acked, this node was rolled back, and restricts its vote. */
void raft_recall(struct raft *raft, uint64_t node, const struct raft_acked *acked);
/* Tells whether raft_recall has found that this node was rolled back. If so, it returns the id of the reporting node,
 * and *ret_acked gets the reported entry that this node lacked. Among several such reports, the one with the highest
 * index counts. Otherwise it returns 0. */
uint64_t raft_set_back(const struct raft *raft, struct raft_acked *ret_acked);

/* Call this if the database file is a copy, and so may be out of date. Call it before Raft handles its first message or
 * timer. */
void raft_doubt_log(struct raft *raft);
/* Ends the doubt. Raft calls this itself. */
void raft_trust_log(struct raft *raft);
/* True from raft_doubt_log on, until the node has caught up with a leader or has become the leader. */
bool raft_doubts_log(const struct raft *raft);

/* True if the message proves that its sender, a leader, lacks an entry that this node knows to be committed. This node
 * must not follow such a leader. The check does not find every conflict: see contradicts_commit. */
bool raft_contradicts(const struct raft *raft, const struct raft_message *message);

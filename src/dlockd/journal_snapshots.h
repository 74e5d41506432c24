/* journal_snapshots.h - logs the snapshots that a node sends, receives and installs.
 *
 * A node that is far behind, or damaged, gets the leader's whole table. That can take minutes, in which its clients get
 * no lock. These lines tell an operator why. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct daemon;
struct raft_message;

/* The snapshots that this node has already logged. The daemon owns this struct, and all its fields begin as 0. */
struct journal_snapshots {
        uint64_t sent_index;               /* the last entry in the snapshot that this node has sent last */
        uint64_t receivers[LIMIT_MEMBERS]; /* the nodes to which it has sent that snapshot */
        size_t receiver_count;
        uint64_t installed_index; /* the last entry in the snapshot that this node has installed last */
};

/* Call it for each chunk that this node sends. A chunk may be sent again and again, so it logs only one line for each
 * snapshot and receiver. */
void journal_snapshots_log_sending(struct daemon *daemon, const struct raft_message *chunk);
/* Call it when the first chunk of a snapshot arrives. */
void journal_snapshots_log_receiving(const struct daemon *daemon);
/* Logs a line if a snapshot has been installed since the last call. */
void journal_snapshots_log_installed(struct daemon *daemon);

/* lease_hints.h - lets a follower tell how much of a lease is left.
 *
 * Most renewals are not in the log, so only the leader knows when a lease ends. A consistent read of a lock goes to the
 * leader anyway. The follower sends the sessions of the holders just before it, and the leader replies at once:
 *
 *     follower                         leader
 *     NODE_LEASES {7}           ->
 *     NODE_READ                 ->
 *                               <-     NODE_LEASES_REPLY {7: 38 s}
 *                               <-     NODE_READ_REPLY, after a round
 *
 * So the hints are there when the read is answered, and nothing waits for them. If they are lost, or the leader is too
 * old for the question, the time stays unknown. No decision depends on a hint. */
#pragma once

#include "base/name.h"

struct replica;
struct node_message;

struct lease_hint {
        uint64_t session;
        uint64_t told_ms, due_ms; /* on this node's clock */
};

/* A part of struct replica. It begins zeroed. */
struct lease_hints {
        struct lease_hint *all; /* the oldest first */
        size_t count, capacity;
};

/* Call this just before a consistent read of the lock. after_token: its page begins behind that hold. */
void lease_hints_ask(struct replica *replica, const struct lock_name *lock, uint64_t after_token);
/* Returns how much is left of the session, or -1 if the leader has not told that just now. */
int64_t lease_hints_find_left_ms(const struct replica *replica, uint64_t session);

void lease_hints_answer(struct replica *replica, uint64_t node, const struct node_message *question);
void lease_hints_take(struct replica *replica, uint64_t node, const struct node_message *reply);
void lease_hints_done(struct lease_hints *hints);

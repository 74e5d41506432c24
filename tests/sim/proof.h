/* proof.h - a node may rely only on what has really reached it in its present term.
 *
 * A wrong count seldom does harm, because the true message is mostly on its way too. So the simulator keeps its own
 * record of what arrives at each node, and fails at the first wrong count. It does not wait for two leaders. */
#pragma once

#include "sim.h"

void proof_begin(struct sim *sim);
void proof_end(struct sim *sim);

/* Gives the message to the node, records it, and checks what the node makes of it. sent_at is in virtual time. */
void proof_deliver(struct sim *sim, struct sim_node *node, const struct raft_message *message, uint64_t sent_at);
/* Fails if the node counts a vote, an acknowledgement or a round that the record lacks. */
void proof_watch_counts(struct sim *sim, const struct sim_node *node);
/* The node sends this answer to an append or a snapshot. Fails if that confirms more than its leader has sent. */
void proof_watch_reply(struct sim *sim, const struct sim_node *node, const struct raft_message *reply);
/* A client gets an answer that needs a proof of leadership, such as a yes to a renewal. Fails unless a majority has
 * spoken to one leader since asked_at. question names it in the error, as in "a renewal". */
void proof_watch_answer(struct sim *sim, const char *question, uint64_t asked_at);

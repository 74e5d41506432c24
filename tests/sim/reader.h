/* reader.h - a leader reads old entries, snapshots and their chunks from its disk.
 *
 * In dlockd a thread does that. It reads at some time between the request and the answer, and it answers in order.
 * The model takes both extremes. Mostly it reads when it is asked, so the answer can be out of date when it arrives.
 * Otherwise it reads when it answers, so the rows can be gone by then. */
#pragma once

#include "sim.h"

struct reader_request;

/* Takes the reads of one turn. Each gets an EVENT_READ, which owns its request. */
void reader_ask(struct sim *sim, struct sim_node *node, const struct raft_effects *effects);
void reader_answer(struct sim *sim, struct sim_node *node, struct reader_request *request);
void reader_free_request(struct reader_request *request);

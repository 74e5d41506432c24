/* copies.h - a node has its log in memory, on its disk and in its messages. These copies must agree with each other,
 * and with what is committed.
 *
 * A wrong term in a base snapshot, for example, does harm only in a much later election or recovery. These checks fail
 * as soon as it is there. */
#pragma once

#include "sim.h"

/* Call it after each turn, when all its writes are queued. */
void copies_watch_node(struct sim *sim, const struct sim_node *node);
/* The node writes or installs this base snapshot. */
void copies_watch_base(struct sim *sim, const struct sim_node *node, const struct raft_base *base);
/* Call it when the disk has finished all writes. Fails if the disk lacks what the node believes that it has stored. */
void copies_watch_disk(struct sim *sim, const struct sim_node *node);
/* Checks what the node sends, and what it asks its disk to read for others. */
void copies_watch_effects(struct sim *sim, const struct sim_node *node, const struct raft_effects *effects);

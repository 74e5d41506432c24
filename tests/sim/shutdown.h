/* shutdown.h - a node whose host shuts down: it steps aside, serves on for a while, and is then stopped. */
#pragma once

#include "sim.h"

/* Simulates SIGUSR2, which tells the node that its host has begun to shut down. */
void shutdown_begin(struct sim *sim, struct sim_node *node);
/* Simulates the SIGTERM that stops the node later in that shutdown. */
void shutdown_stop_node(struct sim *sim, struct sim_node *node);

/* The functions below check SAFETY.md M10. Call this one for each raft message that a node receives. */
void shutdown_watch_message(struct sim *sim, struct sim_node *node, unsigned sender,
                            const struct raft_message *message);

/* Whom a leader relies on. */
struct duties {
        bool votes[SIM_NODES];
        uint64_t transfer_target;
};

struct duties shutdown_get_duties(const struct sim *sim, const struct sim_node *node);
/* Fails if the node has given a duty, since "before", to one that it knew to step aside. */
void shutdown_watch_duties(struct sim *sim, const struct sim_node *node, const struct duties *before);

/* progress.h - whether this node can get a change done (O10).
 *
 * A node whose disk hangs still answers heartbeats, so that leases survive. The leader then has a majority of answers,
 * but may commit nothing. So each node times its own writes, and tells the members when they hang. An idle voter
 * writes one page now and then to find that out. Older nodes do not tell, so each node also times its log.
 *
 * This is for people and monitors. No decision about a lock or a leader depends on it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct daemon;

/* A number that should rise, and for how long it has not. */
struct stall {
        uint64_t seen, lasted_ms;
};

struct node_progress {
        uint64_t ticked_at, probe_at;
        struct stall disk, log; /* the newest durable write, and the applied index */
        char logged[1024];      /* the last words about hung disks in the journal; "": none hangs */
};

void progress_tick(struct daemon *daemon);
/* node is this one, or a linked member. False also if it is not known. */
bool progress_is_disk_hung(const struct daemon *daemon, uint64_t node);
/* This voter answers, its disk finishes writes, and its map is not damaged. */
bool progress_is_working(const struct daemon *daemon, uint64_t node);
/* A change that a client sends to this node would be committed and answered. For people, "majority" means this. */
bool progress_can_commit(const struct daemon *daemon);

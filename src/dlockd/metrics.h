/* metrics.h - what a node counts for its operators.
 *
 * Only the event loop uses these counters, so they need no mutex. All other metrics are computed on request. */
#pragma once

#include "dlockd/latency.h"
#include "lock/outcome.h"
#include "wire/wire.h"

struct daemon;

/* LOCK_ACCEPTED is the size of answers[] because all outcomes that a client can get have lower values. */
struct metrics {
        struct histogram sync;           /* the durations of the store's transactions */
        struct latency commit;           /* on the leader: the time from appending an entry to its answer */
        uint64_t entries;                /* entries applied since the start, without those in snapshots */
        uint64_t applied;                /* the index up to which "entries" has counted */
        uint64_t requests;               /* requests read from clients */
        uint64_t messages;               /* the replica's messages to other nodes */
        uint64_t answers[LOCK_ACCEPTED]; /* answers to changes, by enum lock_outcome */
        uint64_t turned_away[WIRE_REFUSAL_STOPPING + 1]; /* refused connections, by enum wire_refusal_code */
        uint64_t started_ns;                             /* on CLOCK_MONOTONIC */
};

/* Call it once, when the node has started. */
void metrics_start(struct daemon *daemon);
/* Call it when the log entries with the indexes "first" to "last" are handed to the disk. */
void metrics_append(struct daemon *daemon, uint64_t first, uint64_t last);
/* Call it when the answers of an iteration have been sent. */
void metrics_end_iteration(struct daemon *daemon);

/* Writes the answer to WIRE_METRICS, in the text format of Prometheus. */
void metrics_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *out);

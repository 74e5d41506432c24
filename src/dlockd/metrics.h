/* metrics.h - what a node counts for its operators.
 *
 * Only the event loop uses these counters, so they need no mutex. All other metrics are computed on request. */
#pragma once

#include "dlockd/latency.h"
#include "lock/outcome.h"
#include "wire/wire.h"

struct daemon;

struct metrics {
        struct histogram sync;                           /* of transactions */
        struct latency commit;                           /* of entries, on the leader */
        uint64_t entries;                                /* applied since the start, without those in snapshots */
        uint64_t applied;                                /* up to which index they are counted */
        uint64_t requests;                               /* of clients */
        uint64_t messages;                               /* to other nodes */
        uint64_t answers[LOCK_ACCEPTED];                 /* to requests that change something, by enum lock_outcome */
        uint64_t turned_away[WIRE_REFUSAL_STOPPING + 1]; /* connections, by enum wire_refusal_code */
        uint64_t started_ns;                             /* on CLOCK_MONOTONIC */
};

/* The node has just started. */
void metrics_start(struct daemon *daemon);
/* These entries go to the disk. */
void metrics_append(struct daemon *daemon, uint64_t first, uint64_t last);
/* The answers of an iteration were sent. */
void metrics_end_iteration(struct daemon *daemon);

/* The text of WIRE_METRICS. */
void metrics_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *out);

/* latency.h - measures on the leader how long it takes from appending an entry to answering its client.
 *
 * The leader appends one batch of entries in each iteration, and answers the entries in order. So it is enough to
 * remember one time for each batch, in a ring. When entries are answered, their durations go into a histogram. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "dlockd/exposition.h"

/* The size of the ring. If a very slow disk fills it, further batches are merged into the newest one. */
#define LATENCY_ITERATIONS 64

struct latency {
        struct histogram histogram;
        struct latency_iteration {
                uint64_t first, last;     /* the indexes of the batch's unanswered entries */
                uint64_t ns;              /* when they were appended */
        } iterations[LATENCY_ITERATIONS]; /* a ring */
        size_t head, count;
};

/* Records that the entries with the indexes "first" to "last" were just appended. Each call must have higher indexes
 * than the one before. */
void latency_begin(struct latency *latency, uint64_t first, uint64_t last, uint64_t now_ns);
/* Records that all entries up to "last" have been answered. */
void latency_end(struct latency *latency, uint64_t last, uint64_t now_ns);
/* Drops the entries that have not been answered, without counting them. Call it when the node has lost its
 * leadership. */
void latency_forget(struct latency *latency);

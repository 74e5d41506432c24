/* latency.h - how long the entries of a leader take until they are answered.
 *
 * Entries are appended in batches, one in each iteration, and answered in order. So one time for each iteration is
 * enough. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "dlockd/exposition.h"

/* The most iterations with unanswered entries. With a very slow disk, further ones are merged into the last. */
#define LATENCY_ITERATIONS 64

struct latency {
        struct histogram histogram;
        struct latency_iteration {
                uint64_t first, last;     /* entries */
                uint64_t ns;              /* when they were appended */
        } iterations[LATENCY_ITERATIONS]; /* a ring */
        size_t head, count;
};

/* The entries from first to last were just appended. Indexes rise. */
void latency_begin(struct latency *latency, uint64_t first, uint64_t last, uint64_t now_ns);
/* All entries up to this one are answered. */
void latency_end(struct latency *latency, uint64_t last, uint64_t now_ns);
/* The node has lost its leadership, and will not answer the remaining entries. */
void latency_forget(struct latency *latency);

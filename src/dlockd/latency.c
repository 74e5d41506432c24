/* latency.c - measures the time from appending a log entry to answering its client. A ring has one element for each
 * batch of entries, with their first and last index and the time of the append. See latency.h. */
#include "dlockd/latency.h"

#include "base/cleanup.h"

static struct latency_iteration *iteration_at(struct latency *latency, size_t number)
{
        return &latency->iterations[(latency->head + number) % LATENCY_ITERATIONS];
}

void latency_begin(struct latency *latency, uint64_t first, uint64_t last, uint64_t now_ns)
{
        /* If the ring is full, add the new entries to the newest batch. They then count as appended at the earlier time
         * of that batch, so their durations come out too long. */
        if (latency->count == LATENCY_ITERATIONS)
                iteration_at(latency, LATENCY_ITERATIONS - 1)->last = last;
        else
                *iteration_at(latency, latency->count++) =
                        (struct latency_iteration){ .first = first, .last = last, .ns = now_ns };
}

void latency_end(struct latency *latency, uint64_t last, uint64_t now_ns)
{
        while (latency->count > 0 && iteration_at(latency, 0)->first <= last) {
                struct latency_iteration *iteration = iteration_at(latency, 0);
                uint64_t end = MIN(iteration->last, last);

                histogram_add(&latency->histogram, now_ns - iteration->ns, end - iteration->first + 1);
                /* If only a part of the batch has been answered, the rest stays in the ring. */
                iteration->first = end + 1;
                if (iteration->first <= iteration->last)
                        return;
                latency->head = (latency->head + 1) % LATENCY_ITERATIONS;
                latency->count--;
        }
}

void latency_forget(struct latency *latency)
{
        latency->count = 0;
}

/* exposition.h - writes metrics in the text format of Prometheus, version 0.0.4.
 *
 * Each metric has a line of help, a line with its type, and then its samples. exposition_begin writes the first two
 * lines, and the exposition_put functions write the samples. Each sample has a label with the node's name. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "lock/events.h"

/* The buckets range from 0.1 ms, which is a fast sync, to 10 s, at which the cluster no longer works. */
#define HISTOGRAM_BUCKETS 16

/* Counts durations by bucket. A zeroed struct is an empty histogram. */
struct histogram {
        uint64_t counts[HISTOGRAM_BUCKETS + 1]; /* the last one counts all longer durations */
        uint64_t sum_ns;
};

/* Adds count samples of this duration. */
void histogram_add(struct histogram *histogram, uint64_t ns, uint64_t count);

struct exposition {
        struct bytes *out;
        const char *node; /* a valid name of a node, which needs no escapes */
        const char *name; /* the name of the current metric, from exposition_begin */
};

/* Begins a metric. type is "gauge", "counter" or "histogram". help is one line without a backslash. */
void exposition_begin(struct exposition *text, const char *name, const char *type, const char *help);
/* Writes one sample. The parameter "labels" has the labels besides the node's name, such as "role=\"leader\"". It may
 * be empty. */
void exposition_put(struct exposition *text, const char *labels, uint64_t value);
void exposition_put_seconds(struct exposition *text, double seconds);
void exposition_put_histogram(struct exposition *text, const struct histogram *histogram);
/* Writes a histogram of durations that the table of locks has counted, with the buckets of lock/events.h. */
void exposition_put_spans(struct exposition *text, const struct lock_spans *spans);

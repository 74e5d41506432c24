/* samples.h - reads what a node counts: the text that DLOCK_OP_METRICS returns. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* A sample of a metric. Its label "node" is left out, because all samples are of one node. */
struct sample {
        char name[64];  /* such as "dlock_sync_seconds_bucket" */
        char kind[128]; /* the value of its other label, such as "held"; "": it has none */
        double value;
};

/* Reads the sample at *text, or the next one, and moves *text behind it. False: there is none any more. */
bool samples_next(const char **text, struct sample *ret_sample);
/* The name of the node, as a phrase. */
const char *samples_node(const char *text);
/* A phrase with the description of a metric, which the node wrote for people. "": there is none. */
const char *samples_help(const char *text, const char *name);
/* Returns the value of a metric without another label. 0: there is none. */
double samples_value(const char *text, const char *name);

#define HISTOGRAM_LIMITS_MAX 32

/* A cumulative histogram of durations. */
struct samples_histogram {
        size_t count;
        double limits[HISTOGRAM_LIMITS_MAX]; /* seconds, rising; the last one is INFINITY */
        double totals[HISTOGRAM_LIMITS_MAX]; /* number of times that it took up to this long */
};

/* name: without "_bucket". */
void samples_read_histogram(const char *text, const char *name, struct samples_histogram *ret_histogram);
/* Subtracts an earlier sample of the same metric. */
void samples_subtract(struct samples_histogram *histogram, const struct samples_histogram *earlier);
/* Returns the limit, in seconds, that percent % of the times did not exceed. INFINITY: it is above all others. NAN:
 * nothing was measured. */
double samples_percentile(const struct samples_histogram *histogram, unsigned percent);

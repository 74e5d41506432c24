/* exposition.c - writes metrics in the text format of Prometheus. */
#include "dlockd/exposition.h"

#include <inttypes.h>

#include "format/line.h"

/* The upper bound of each bucket, from 0.1 ms to 10 s. */
static const uint64_t bounds_ns[HISTOGRAM_BUCKETS] = {
        100000,   250000,    500000,    1000000,   2500000,    5000000,    10000000,   25000000,
        50000000, 100000000, 250000000, 500000000, 1000000000, 2500000000, 5000000000, 10000000000,
};

void histogram_add(struct histogram *histogram, uint64_t ns, uint64_t count)
{
        size_t at = 0;

        while (at < HISTOGRAM_BUCKETS && ns > bounds_ns[at])
                at++;
        histogram->counts[at] += count;
        histogram->sum_ns += ns * count;
}

void exposition_begin(struct exposition *text, const char *name, const char *type, const char *help)
{
        text->name = name;
        line_printf(text->out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void exposition_put(struct exposition *text, const char *labels, uint64_t value)
{
        line_printf(text->out, "%s{node=\"%s\"%s%s} %" PRIu64 "\n", text->name, text->node, *labels ? "," : "", labels,
                    value);
}

void exposition_put_seconds(struct exposition *text, double seconds)
{
        line_printf(text->out, "%s{node=\"%s\"} %.9g\n", text->name, text->node, seconds);
}

/* Buckets are cumulative in Prometheus, so count must include the samples of all shorter buckets. */
static void print_bucket(struct exposition *text, double seconds, uint64_t count)
{
        line_printf(text->out, "%s_bucket{node=\"%s\",le=\"%.9g\"} %" PRIu64 "\n", text->name, text->node, seconds,
                    count);
}

/* Ends a histogram with the bucket for all samples, their sum and their number. */
static void print_total(struct exposition *text, double seconds, uint64_t count)
{
        line_printf(text->out, "%s_bucket{node=\"%s\",le=\"+Inf\"} %" PRIu64 "\n", text->name, text->node, count);
        line_printf(text->out, "%s_sum{node=\"%s\"} %.9g\n", text->name, text->node, seconds);
        line_printf(text->out, "%s_count{node=\"%s\"} %" PRIu64 "\n", text->name, text->node, count);
}

void exposition_put_histogram(struct exposition *text, const struct histogram *histogram)
{
        uint64_t count = 0;

        for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
                count += histogram->counts[i];
                print_bucket(text, (double)bounds_ns[i] / 1e9, count);
        }
        print_total(text, (double)histogram->sum_ns / 1e9, count + histogram->counts[HISTOGRAM_BUCKETS]);
}

void exposition_put_spans(struct exposition *text, const struct lock_spans *spans)
{
        uint64_t count = 0;

        for (size_t i = 0; i < LOCK_SPANS; i++) {
                count += spans->counts[i];
                print_bucket(text, (double)lock_span_bounds_ms[i] / 1e3, count);
        }
        print_total(text, (double)spans->sum_ms / 1e3, count + spans->counts[LOCK_SPANS]);
}

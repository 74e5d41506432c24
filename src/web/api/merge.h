/* merge.h - the metrics of several nodes, and of locks, as one text for Prometheus.
 *
 * Its format wants all samples of a metric together, behind one line of help. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/bytes.h"
#include "dlock.h"

/* texts: what the nodes answered to DLOCK_OP_METRICS. The samples in them name their nodes. */
void merge_texts(struct bytes *out, const char *const texts[], size_t count);

/* Adds "before" as it is, and then the text as the value of a label: quoted, with all escapes. */
void merge_put_value(struct bytes *out, const char *before, const char *text);
/* Both add a sample with the label "lock". */
void merge_put_count(struct bytes *out, const char *metric, const char *lock, uint32_t count);
void merge_put_seconds(struct bytes *out, const char *metric, const char *lock, uint64_t ms);
/* Adds a gauge with its samples, and leaves them empty and freed. */
void merge_put_metric(struct bytes *out, const char *name, const char *help, struct bytes *samples);

/* Locks with samples of their own. Prometheus keeps each of them for weeks. */
#define MERGE_LOCKS_MAX 1000

/* Samples of single locks, with one buffer for each metric. All zero is empty and valid. */
struct merge_locks {
        struct bytes held, holders, waiters;
        char last[DLOCK_NAME_MAX + 1]; /* the lock that was added last */
        size_t count;
        bool lacks_some; /* there are more than MERGE_LOCKS_MAX, or they could not be read */
};

/* Adds the lock of a row. The rows come as in a list: if a lock has several, the first one is of its oldest holder. */
void merge_add_lock(struct merge_locks *locks, const struct dlock_row *row);
/* Adds the gauges of the locks, and uses up their samples. */
void merge_put_locks(struct bytes *out, struct merge_locks *locks);
void merge_free_locks(struct merge_locks *locks);

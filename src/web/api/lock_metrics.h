/* lock_metrics.h - reads the locks that have metrics of their own, prefix by prefix and page by page. */
#pragma once

#include "gateway/cluster.h"
#include "web/api/merge.h"
#include "web/settings.h"

struct lock_metrics {
        struct merge_locks samples; /* the result */

        struct cluster *cluster;
        const struct web_list *prefixes;
        void (*on_done)(void);
        size_t prefix_index;       /* of the prefix that is being read */
        struct cluster_call *call; /* the open request for a page, or NULL */
};

/* on_done is called once, perhaps before this returns. An error ends the reading early, and sets samples.lacks_some. */
void lock_metrics_read(struct lock_metrics *metrics, struct cluster *cluster, const struct web_list *prefixes,
                       void (*on_done)(void));
/* Cancels the reading, and frees the samples. Accepts a zeroed struct. */
void lock_metrics_done(struct lock_metrics *metrics);

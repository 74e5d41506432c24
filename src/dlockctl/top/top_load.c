/* top_load.c - computes a node's load. Its metrics are totals since its start, so the load is the difference between
 * two readings. */
#include <math.h>
#include <string.h>

#include "top_server.h"

const struct top_load top_load_unknown = { .answer_ms = -1, .requests = -1, .sync = { -1, -1 }, .commit = { -1, -1 } };

/* Two readings cannot be compared if the connection has changed to another node, or if the node has restarted. */
static bool is_same_process(const struct top_counts *now, const struct top_counts *before)
{
        return strcmp(now->node, before->node) == 0 && now->uptime > before->uptime;
}

/* Returns -1 if nothing was measured. The last bucket has no upper limit, so a time in it counts as the limit before,
 * which is 10 s. */
static double percentile_ms(const struct samples_histogram *times, unsigned percent)
{
        double seconds = samples_percentile(times, percent);

        if (isnan(seconds))
                return -1;
        return 1e3 * (isinf(seconds) && times->count > 1 ? times->limits[times->count - 2] : seconds);
}

static struct top_times times_between(struct samples_histogram now, const struct samples_histogram *before)
{
        samples_subtract(&now, before);
        return (struct top_times){ .median_ms = percentile_ms(&now, 50), .p99_ms = percentile_ms(&now, 99) };
}

void top_load_take(struct top_load *load, struct top_counts *counts, const char *text, uint64_t own_requests)
{
        struct top_counts now = { .uptime = samples_value(text, "dlock_uptime_seconds"),
                                  .requests = samples_value(text, "dlock_requests_total") - (double)own_requests };
        struct top_counts before = *counts;
        PHRASE_SCOPE;

        (void)snprintf(now.node, sizeof(now.node), "%s", samples_node(text));
        samples_read_histogram(text, "dlock_sync_seconds", &now.sync);
        samples_read_histogram(text, "dlock_commit_seconds", &now.commit);
        *counts = now;
        load->requests = -1;
        load->sync = load->commit = top_load_unknown.sync;
        if (!is_same_process(&now, &before))
                return;
        /* All our own requests were subtracted, although some may have gone to another node. So the count can fall, and
         * the rate is then 0. */
        load->requests = MAX(now.requests - before.requests, 0.0) / (now.uptime - before.uptime);
        load->sync = times_between(now.sync, &before.sync);
        load->commit = times_between(now.commit, &before.commit);
}

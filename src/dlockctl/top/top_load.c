#include <math.h>
#include <string.h>

#include "top.h"

const struct top_load top_load_unknown = { .answer_ms = -1, .requests = -1, .sync = { -1, -1 }, .commit = { -1, -1 } };

/* --server can reach one node after another, and a node can start again. */
static bool continues(const struct top_counts *now, const struct top_counts *before)
{
        return strcmp(now->node, before->node) == 0 && now->uptime > before->uptime;
}

/* Times above the highest limit, 10 s, count as that. */
static double milliseconds(const struct samples_histogram *times, unsigned percent)
{
        double seconds = samples_percentile(times, percent);

        if (isnan(seconds))
                return -1;
        return 1e3 * (isinf(seconds) && times->count > 1 ? times->limits[times->count - 2] : seconds);
}

static struct top_times measure(struct samples_histogram now, const struct samples_histogram *before)
{
        samples_subtract(&now, before);
        return (struct top_times){ .median_ms = milliseconds(&now, 50), .p99_ms = milliseconds(&now, 99) };
}

void top_load_take(struct top_load *load, const char *text, uint64_t own)
{
        struct top_counts now = { .uptime = samples_value(text, "dlock_uptime_seconds"),
                                  .requests = samples_value(text, "dlock_requests_total") - (double)own };
        struct top_counts before = load->counts;
        PHRASE_SCOPE;

        (void)snprintf(now.node, sizeof(now.node), "%s", samples_node(text));
        samples_read_histogram(text, "dlock_sync_seconds", &now.sync);
        samples_read_histogram(text, "dlock_commit_seconds", &now.commit);
        load->counts = now;
        load->requests = -1;
        load->sync = load->commit = top_load_unknown.sync;
        if (!continues(&now, &before))
                return;
        /* A request of this program can have reached another node. */
        load->requests =
                now.requests > before.requests ? (now.requests - before.requests) / (now.uptime - before.uptime) : 0;
        load->sync = measure(now.sync, &before.sync);
        load->commit = measure(now.commit, &before.commit);
}

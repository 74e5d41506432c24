#include "web/api/lock_metrics.h"

#include <string.h>

#include "base/text.h"

/* For each page. Prometheus waits for 10 s in all. */
#define PATIENCE_MS 3000

/* Returns true if another prefix covers all locks of this one, as "db" covers "db/". Of two equal prefixes, the first
 * one counts. No lock may appear twice in the metrics. */
static bool is_redundant_prefix(const struct web_list *prefixes, size_t number)
{
        const char *prefix = prefixes->items[number];

        for (size_t i = 0; i < prefixes->count; i++) {
                const char *other = prefixes->items[i];
                const bool covers = text_after(prefix, other) != NULL;
                const bool is_preferred = strlen(other) < strlen(prefix) || i < number;

                if (covers && is_preferred)
                        return true;
        }
        return false;
}

static void on_page(const struct dlock_answer *answer, void *context);

/* Asks for the locks of the current prefix that follow this name, or with NULL for the first ones. */
static void read_page(struct lock_metrics *metrics, const char *after)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_LIST,
                .lock = metrics->prefixes->items[metrics->prefix_index],
                .after = after,
                .timeout_ms = PATIENCE_MS,
        };

        if (cluster_ask(metrics->cluster, /* client= */ NULL, &request, on_page, metrics, &metrics->call) < 0) {
                metrics->samples.lacks_some = true;
                metrics->on_done();
        }
}

static void read_prefixes(struct lock_metrics *metrics, size_t first_prefix)
{
        for (size_t i = first_prefix; i < metrics->prefixes->count; i++) {
                if (!is_redundant_prefix(metrics->prefixes, i)) {
                        metrics->prefix_index = i;
                        read_page(metrics, /* after= */ NULL);
                        return;
                }
        }

        metrics->on_done();
}

static void on_page(const struct dlock_answer *answer, void *context)
{
        struct lock_metrics *metrics = context;

        metrics->call = NULL;
        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO)
                metrics->samples.lacks_some = true;
        for (size_t i = 0; i < answer->count; i++)
                merge_add_lock(&metrics->samples, &answer->rows[i]);

        /* merge_add_lock() also sets lacks_some, when there are too many locks. */
        if (metrics->samples.lacks_some)
                metrics->on_done();
        else if (answer->more)
                read_page(metrics, answer->rows[answer->count - 1].lock);
        else
                read_prefixes(metrics, metrics->prefix_index + 1);
}

void lock_metrics_read(struct lock_metrics *metrics, struct cluster *cluster, const struct web_list *prefixes,
                       void (*on_done)(void))
{
        *metrics = (struct lock_metrics){ .cluster = cluster, .prefixes = prefixes, .on_done = on_done };
        read_prefixes(metrics, /* first_prefix= */ 0);
}

void lock_metrics_done(struct lock_metrics *metrics)
{
        (void)cluster_forget(metrics->call);
        merge_free_locks(&metrics->samples);
}

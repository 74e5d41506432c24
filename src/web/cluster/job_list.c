#include "web/cluster/job_list.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "report/jobs.h"
#include "web/cluster/cluster.h"

/* The timeout of each page. Prometheus waits for 10 s, and other metrics are read first. */
#define PATIENCE_MS 3000

struct job_list_wish {
        LIST_ENTRY(job_list_wish) link;
        job_list_handler handler;
        void *context;
};

/* A reading exists only while a client waits for it. */
static struct reading {
        LIST_HEAD(, job_list_wish) wishes;
        struct cluster *cluster;
        struct cluster_call *call;
        struct bytes text;
} reading;

static void end_reading(void)
{
        reading.call = cluster_forget(reading.call);
        bytes_done(&reading.text);
}

static void finish_reading(const struct dlock_answer *answer)
{
        struct job_list_wish *wish;

        if (answer->outcome != DLOCK_YES)
                bytes_clear(&reading.text);
        bytes_put(&reading.text, "", 1);
        while ((wish = LIST_FIRST(&reading.wishes))) {
                LIST_REMOVE(wish, link);
                wish->handler(answer, (const char *)reading.text.data, wish->context);
                free(wish);
        }
        end_reading();
}

static void on_page(const struct dlock_answer *answer, void *context);

static int ask_for_page(const char *after)
{
        struct dlock_request request = jobs_request(NULL, after);

        request.timeout_ms = PATIENCE_MS;
        return cluster_ask(reading.cluster, NULL, &request, on_page, NULL, &reading.call);
}

static void on_page(const struct dlock_answer *answer, void *context)
{
        static const struct dlock_answer busy = { .outcome = DLOCK_UNKNOWN,
                                                  .reason = "Too many requests wait for the cluster." };
        const char *text = answer->outcome == DLOCK_YES && answer->data ? answer->data : "", *end = text;
        struct job job = { .name = "" };

        (void)context;
        reading.call = NULL;
        for (struct job next; jobs_next(&end, &next);)
                job = next;
        bytes_put(&reading.text, text, (size_t)(end - text));
        if (!*job.name || !answer->more)
                finish_reading(answer);
        else if (ask_for_page(job.name) < 0)
                finish_reading(&busy);
}

int job_list_ask(struct cluster *cluster, job_list_handler handler, void *context, struct job_list_wish **ret_wish)
{
        struct job_list_wish *wish;

        if (LIST_EMPTY(&reading.wishes)) {
                int r;

                reading.cluster = cluster;
                r = ask_for_page(NULL);
                if (r < 0)
                        return r;
        }
        wish = alloc_zeroed(1, sizeof(*wish));
        *wish = (struct job_list_wish){ .handler = handler, .context = context };
        LIST_INSERT_HEAD(&reading.wishes, wish, link);
        *ret_wish = wish;
        return 0;
}

struct job_list_wish *job_list_forget(struct job_list_wish *wish)
{
        if (!wish)
                return NULL;
        LIST_REMOVE(wish, link);
        free(wish);
        if (reading.call && LIST_EMPTY(&reading.wishes))
                end_reading();
        return NULL;
}

#include "web/cluster/problem_list.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "report/problems.h"
#include "web/cluster/cluster.h"

/* The timeout of each request. A reading ends after two that fail, and Prometheus waits for 10 s. */
#define PATIENCE_MS 3000

struct problem_list_wish {
        LIST_ENTRY(problem_list_wish) link;
        problem_list_handler handler;
        void *context;
};

/* A reading exists only while a client waits for it. */
static struct reading {
        LIST_HEAD(, problem_list_wish) wishes;
        struct cluster *cluster;
        struct cluster_call *call;
        struct problems *problems;
} reading;

static void end_reading(void)
{
        reading.call = cluster_forget(reading.call);
        problems_free(&reading.problems);
}

static void on_answer(const struct dlock_answer *answer, _unused_ void *context)
{
        struct problem_list_wish *wish;
        struct dlock_request request;

        reading.call = NULL;
        problems_take(reading.problems, cluster_get_reader(reading.cluster), answer);
        while (problems_next(reading.problems, &request)) {
                if (cluster_ask(reading.cluster, NULL, &request, on_answer, NULL, &reading.call) >= 0)
                        return;
                problems_fail(reading.problems, "too many requests wait for the cluster");
        }
        while ((wish = LIST_FIRST(&reading.wishes))) {
                LIST_REMOVE(wish, link);
                wish->handler(reading.problems, wish->context);
                free(wish);
        }
        end_reading();
}

static int begin_reading(struct cluster *cluster)
{
        struct dlock_request request;
        int r;

        reading.cluster = cluster;
        reading.problems = problems_new();
        reading.problems->timeout_ms = PATIENCE_MS;
        (void)problems_next(reading.problems, &request);
        r = cluster_ask(cluster, NULL, &request, on_answer, NULL, &reading.call);
        if (r < 0)
                end_reading();
        return r;
}

int problem_list_ask(struct cluster *cluster, problem_list_handler handler, void *context,
                     struct problem_list_wish **ret_wish)
{
        struct problem_list_wish *wish;
        int r = reading.problems ? 0 : begin_reading(cluster);

        if (r < 0)
                return r;
        wish = alloc_zeroed(1, sizeof(*wish));
        *wish = (struct problem_list_wish){ .handler = handler, .context = context };
        LIST_INSERT_HEAD(&reading.wishes, wish, link);
        *ret_wish = wish;
        return 0;
}

struct problem_list_wish *problem_list_forget(struct problem_list_wish *wish)
{
        if (!wish)
                return NULL;
        LIST_REMOVE(wish, link);
        free(wish);
        if (reading.call && LIST_EMPTY(&reading.wishes))
                end_reading();
        return NULL;
}

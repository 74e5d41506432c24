/* services.c - /v1/services. All who ask at the same time share one reading. */
#include "report/services.h"

#include <sys/queue.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"
#include "web/cluster/cluster.h"
#include "web/limits.h"

struct asker {
        LIST_ENTRY(asker) link;
        struct server_request *request;
};

/* A reading exists only while a client waits for it. */
static struct reading {
        LIST_HEAD(, asker) askers;
        struct cluster *cluster;
        struct services *services;
        struct cluster_call *call; /* NULL: none is in progress */
} reading;

static void end_reading(void)
{
        reading.call = cluster_forget(reading.call);
        services_free(&reading.services);
}

/* refusal: the answer that ended the reading, or NULL. error: of cluster_ask, or 0. */
static void answer_all(const struct dlock_answer *refusal, int error)
{
        for (struct asker *asker = LIST_FIRST(&reading.askers), *next; asker; asker = next) {
                if (refusal)
                        outcome_answer(asker->request, refusal);
                else if (error < 0)
                        outcome_failed(asker->request, error);
                else
                        server_json(asker->request, 200, services_json(reading.services));
                next = LIST_NEXT(asker, link);
                free(asker);
        }
        LIST_INIT(&reading.askers);
        end_reading();
}

static void on_answer(const struct dlock_answer *answer, void *context);

static void read_on(void)
{
        struct dlock_request request;
        int r = 0;

        if (services_next(reading.services, &request))
                r = cluster_ask(reading.cluster, NULL, &request, on_answer, NULL, &reading.call);
        if (!reading.call)
                answer_all(NULL, r);
}

static void on_answer(const struct dlock_answer *answer, _unused_ void *context)
{
        reading.call = NULL;
        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO) {
                answer_all(answer, 0);
                return;
        }
        services_take(reading.services, answer);
        read_on();
}

static void on_gone(_unused_ struct server_request *request, void *context)
{
        struct asker *asker = context;

        LIST_REMOVE(asker, link);
        free(asker);
        if (LIST_EMPTY(&reading.askers))
                end_reading();
}

void services_answer(struct server_request *request)
{
        struct asker *asker = alloc_zeroed(1, sizeof(*asker));

        asker->request = request;
        request->gone = on_gone;
        request->context = asker;
        LIST_INSERT_HEAD(&reading.askers, asker, link);
        if (reading.services)
                return;
        reading.cluster = request->cluster;
        reading.services = services_new(SERVICES_UNITS, WEB_SEARCH_ROWS_MAX / DLOCK_PAGE_MAX);
        read_on();
}

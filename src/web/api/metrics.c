/* metrics.c - /metrics, for Prometheus.
 *
 * Collecting the metrics once is a "reading". HTTP requests that arrive during a reading share its result, so more
 * clients cause no more work for the nodes.
 *
 * metrics_answer starts a chain of callbacks. The event loop calls each with an answer, and each asks for the next
 * part:
 *
 * 1. on_local_metrics: the metrics of this host's nodes. On a host without a node, on_remote_metrics gets those of
 *    another node.
 * 2. on_locks: a page of the locks whose prefixes web.ini names.
 * 3. on_services: the services.
 * 4. on_jobs: the jobs.
 *
 * The problems are fetched at the same time as that chain. The answer is sent when both have ended. */
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "base/text.h"
#include "format/line.h"
#include "report/services.h"
#include "web/api/jobs.h"
#include "web/api/merge.h"
#include "web/api/problems.h"
#include "web/api/routes.h"
#include "web/cluster/cluster.h"
#include "web/cluster/node_metrics.h"
#include "web/http/server.h"
#include "web/settings.h"

#define FORMAT "text/plain; version=0.0.4; charset=utf-8"
/* Prometheus waits for 10 s, and the nodes are asked before. */
#define PATIENCE_MS 3000

struct asker {
        LIST_ENTRY(asker) link;
        struct server_request *request;
};

/* One reading, which concurrent requests share. It exists only while a client waits. */
static struct reading {
        LIST_HEAD(, asker) askers;
        struct cluster *cluster;
        const struct web_settings *settings;
        struct node_metrics *nodes;
        struct cluster_call *call; /* NULL: none is in progress */
        char *remote;              /* metrics of a node on another host, when there is none on this one; NULL: none */
        size_t prefix_index;       /* number of the prefix whose locks are read */
        struct merge_locks locks;
        struct cluster_look *view; /* first the services, then the jobs; NULL: neither is being read */
        /* The problems are read beside all else, so their timeouts do not add up. */
        struct cluster_look *problems; /* NULL: they are not being read */
        bool chain_has_ended;
        struct bytes tail; /* the metrics of services, jobs and problems */
} reading;

static void end_reading(void)
{
        (void)node_metrics_free(reading.nodes);
        (void)cluster_forget(reading.call);
        cluster_forget_look(reading.view);
        cluster_forget_look(reading.problems);
        bytes_done(&reading.tail);
        merge_free_locks(&reading.locks);
        free(reading.remote);
        reading = (struct reading){ .prefix_index = 0 };
}

/* --- the answer --- */

/* Writes dlock_up for each node, after a comment that says why a node has no metrics. */
static void put_reachability(struct bytes *out)
{
        const struct node_metrics_answer *node;

        line_put(out, "# HELP dlock_up 1 if the node with this socket answers.\n# TYPE dlock_up gauge\n");
        for (size_t i = 0; (node = node_metrics_get(reading.nodes, i)); i++) {
                if (node->outcome != DLOCK_YES) {
                        merge_put_value(out, "# ", node->reason);
                        line_put(out, "\n");
                }
                merge_put_value(out, "dlock_up{server=", node->server);
                /* A node that rejects the request has answered, so it is up. */
                line_printf(out, "} %d\n", node->outcome == DLOCK_YES || node->outcome == DLOCK_REJECTED);
        }
}

static void put_nodes(struct bytes *out)
{
        const char *texts[NODE_METRICS_MAX + 1];
        size_t count = 0;

        for (; node_metrics_get(reading.nodes, count); count++)
                texts[count] = node_metrics_get(reading.nodes, count)->text;
        if (reading.remote)
                texts[count++] = reading.remote;
        merge_texts(out, texts, count);
}

static void put_state(struct bytes *samples, const char *service, const char *host, enum service_phase phase)
{
        merge_put_value(samples, "dlock_service_state{service=", service);
        merge_put_value(samples, ",host=", host);
        merge_put_value(samples, ",state=", service_phase_name(phase));
        line_put(samples, "} 1\n");
}

static void put_services(struct bytes *out, const struct services *services)
{
        struct bytes samples = { 0 };

        for (const struct service *service = services->all; service < services->all + services->count; service++) {
                const struct service_hosts *holders = &service->holders;

                if (holders->count == 0)
                        put_state(&samples, service->name, "", services->unsure ? SERVICE_UNKNOWN : SERVICE_STOPPED);
                for (size_t i = 0; i < holders->count; i++)
                        put_state(&samples, service->name, holders->all[i].name, holders->all[i].state.phase);
        }
        merge_put_metric(out, "dlock_service_state", "1 for the state of a service on each holder of its lock.",
                         &samples);
}

/* Without a majority the numbers are not known. */
static void put_host_counts(struct bytes *out, const struct services *services)
{
        struct bytes running = { 0 }, standbys = { 0 };

        for (size_t at = 0; at < services->count && !services->unsure; at++) {
                const struct service *service = &services->all[at];
                size_t running_count = 0, standby_count = 0;

                for (size_t i = 0; i < service->holders.count; i++)
                        running_count += service_phase_serves(service->holders.all[i].state.phase);
                for (size_t i = 0; i < service->next.count; i++)
                        standby_count += !service->next.all[i].unhealthy;
                merge_put_value(&running, "dlock_service_running{service=", service->name);
                line_printf(&running, "} %zu\n", running_count);
                merge_put_value(&standbys, "dlock_service_standbys{service=", service->name);
                line_printf(&standbys, "} %zu\n", standby_count);
        }
        merge_put_metric(out, "dlock_service_running", "On how many hosts a service runs and is healthy.", &running);
        merge_put_metric(out, "dlock_service_standbys", "How many healthy hosts wait to take a service over.",
                         &standbys);
}

static void answer_when_complete(void)
{
        _cleanup_(bytes_done) struct bytes out = { 0 };
        struct asker *asker;

        if (reading.problems || !reading.chain_has_ended)
                return;
        put_reachability(&out);
        put_nodes(&out);
        if (reading.settings->prefix_count > 0)
                merge_put_locks(&out, &reading.locks);
        bytes_put(&out, reading.tail.data, reading.tail.size);
        while ((asker = LIST_FIRST(&reading.askers))) {
                LIST_REMOVE(asker, link);
                server_answer(asker->request, 200, FORMAT, out.data, out.size);
                free(asker);
        }
        end_reading();
}

static void on_problems(const struct cluster_view *view, _unused_ void *context)
{
        reading.problems = NULL;
        problems_put_metrics(&reading.tail, view->problems);
        answer_when_complete();
}

/* --- services and jobs --- */

static void end_chain(const char *jobs, bool has_all_jobs)
{
        jobs_put_metrics(&reading.tail, jobs, has_all_jobs);
        reading.chain_has_ended = true;
        answer_when_complete();
}

/* A node of version 1.0.0 answers DLOCK_REJECTED, because it knows no jobs. The empty list is then complete. */
static void on_jobs(const struct cluster_view *view, _unused_ void *context)
{
        reading.view = NULL;
        end_chain(view->jobs, view->last->outcome == DLOCK_YES || view->last->outcome == DLOCK_REJECTED);
}

static void on_services(const struct cluster_view *view, _unused_ void *context)
{
        reading.view = NULL;
        if (view->services) {
                put_services(&reading.tail, view->services);
                put_host_counts(&reading.tail, view->services);
        }
        if (!view->services || cluster_look(reading.cluster, VIEW_JOBS, on_jobs, NULL, &reading.view) < 0)
                end_chain("", false);
}

/* --- locks --- */

/* Returns true if another prefix covers all locks of this one, as "db" covers "db/". Of two equal prefixes, the first
 * one counts. No lock may appear twice in the metrics. */
static bool is_redundant_prefix(size_t number)
{
        const char *prefix = reading.settings->prefixes[number];

        for (size_t i = 0; i < reading.settings->prefix_count; i++) {
                const char *other = reading.settings->prefixes[i];

                if (i != number && text_after(prefix, other) && (strlen(other) < strlen(prefix) || i < number))
                        return true;
        }
        return false;
}

static void on_locks(const struct dlock_answer *answer, void *context);

/* Reads the locks after this name, and then those of the other prefixes. After the last, it goes on to the services. */
static void read_locks(const char *after)
{
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .after = after, .timeout_ms = PATIENCE_MS };

        while (reading.prefix_index < reading.settings->prefix_count && is_redundant_prefix(reading.prefix_index))
                reading.prefix_index++;
        if (reading.prefix_index != reading.settings->prefix_count && !reading.locks.lacks_some) {
                request.lock = reading.settings->prefixes[reading.prefix_index];
                if (cluster_ask(reading.cluster, NULL, &request, on_locks, NULL, &reading.call) >= 0)
                        return;
                reading.locks.lacks_some = true;
        }
        if (cluster_look(reading.cluster, VIEW_SERVICES_QUICKLY, on_services, NULL, &reading.view) < 0)
                end_chain("", false);
}

static void on_locks(const struct dlock_answer *answer, _unused_ void *context)
{
        reading.call = NULL;
        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO)
                reading.locks.lacks_some = true;
        for (size_t i = 0; i < answer->count; i++)
                merge_add_lock(&reading.locks, &answer->rows[i]);
        if (!answer->more)
                reading.prefix_index++;
        read_locks(answer->more ? answer->rows[answer->count - 1].lock : NULL);
}

/* --- nodes --- */

static void on_remote_metrics(const struct dlock_answer *answer, _unused_ void *context)
{
        reading.call = NULL;
        if (answer->outcome == DLOCK_YES && answer->data)
                reading.remote = alloc_text(answer->data, answer->size);
        read_locks(NULL);
}

static void on_local_metrics(void)
{
        const struct dlock_request request = { .operation = DLOCK_OP_METRICS, .timeout_ms = PATIENCE_MS };

        /* Only a host that has no node of its own asks a remote one. */
        if (node_metrics_get(reading.nodes, 0) ||
            cluster_ask(reading.cluster, NULL, &request, on_remote_metrics, NULL, &reading.call) < 0)
                read_locks(NULL);
}

/* --- requests --- */

static void on_client_left(_unused_ struct server_request *request, void *context)
{
        struct asker *asker = context;

        LIST_REMOVE(asker, link);
        free(asker);
        if (LIST_EMPTY(&reading.askers))
                end_reading();
}

void metrics_answer(struct server_request *request)
{
        if (LIST_EMPTY(&reading.askers)) {
                reading.cluster = request->cluster;
                reading.settings = request->settings;
                if (node_metrics_query(&reading.nodes, request->loop, on_local_metrics) < 0) {
                        server_problem(request, 503, "busy",
                                       "This program has no memory or descriptor left to ask the nodes.");
                        return;
                }
                (void)cluster_look(reading.cluster, VIEW_PROBLEMS, on_problems, NULL, &reading.problems);
        }
        struct asker *asker = alloc_zeroed(1, sizeof(*asker));
        asker->request = request;
        request->gone = on_client_left;
        request->context = asker;
        LIST_INSERT_HEAD(&reading.askers, asker, link);
}

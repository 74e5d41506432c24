/* metrics.c - /metrics: what the nodes of this host count, the locks that web.ini names, the services, jobs and
 * problems.
 *
 * All who ask at the same time get the same answer. So the nodes have one question to answer, however many ask. */
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/alloc.h"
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
static struct look {
        LIST_HEAD(, asker) askers;
        struct cluster *cluster;
        const struct web_settings *settings;
        struct node_metrics *reports;
        struct cluster_call *call; /* NULL: none is in progress */
        char *remote;              /* metrics of a node on another host, when there is none on this one; NULL: none */
        size_t prefix;             /* number of the prefix whose locks are read */
        struct merge_locks locks;
        struct cluster_look *view; /* first the services, then the jobs; NULL: neither is being read */
        /* The problems are read beside all else, so their timeouts do not add up. */
        struct cluster_look *problems; /* NULL: they are not being read */
        bool has_jobs;                 /* all else was read */
        struct bytes tail;             /* the metrics of services, jobs and problems */
} look;

static void end_look(void)
{
        (void)node_metrics_free(look.reports);
        (void)cluster_forget(look.call);
        cluster_forget_look(look.view);
        cluster_forget_look(look.problems);
        bytes_done(&look.tail);
        merge_free_locks(&look.locks);
        free(look.remote);
        look = (struct look){ .prefix = 0 };
}

/* --- the answer --- */

/* A comment tells why a node has no metrics. */
static void put_reach(struct bytes *out)
{
        struct node_metrics_answer report;

        line_put(out, "# HELP dlock_up 1 if the node with this socket answers.\n# TYPE dlock_up gauge\n");
        for (size_t i = 0; node_metrics_get(look.reports, i, &report); i++) {
                bool answers = report.outcome == DLOCK_YES || report.outcome == DLOCK_REJECTED;

                if (report.outcome != DLOCK_YES) {
                        line_put(out, "# ");
                        merge_put_value(out, report.reason);
                        line_put(out, "\n");
                }
                line_put(out, "dlock_up{server=");
                merge_put_value(out, report.server);
                line_put(out, answers ? "} 1\n" : "} 0\n");
        }
}

static void put_nodes(struct bytes *out)
{
        const char *texts[NODE_METRICS_MAX + 1];
        struct node_metrics_answer report;
        size_t count = 0;

        for (; node_metrics_get(look.reports, count, &report); count++)
                texts[count] = report.text;
        if (look.remote)
                texts[count++] = look.remote;
        merge_texts(out, texts, count);
}

static void put_state(struct bytes *samples, const char *service, const char *host, enum service_phase phase)
{
        line_put(samples, "dlock_service_state{service=");
        merge_put_value(samples, service);
        line_put(samples, ",host=");
        merge_put_value(samples, host);
        line_put(samples, ",state=");
        merge_put_value(samples, service_phase_name(phase));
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
        merge_put_metric(out, "dlock_service_state", " 1 for the state of a service on each holder of its lock.",
                         &samples);
}

static size_t count_running(const struct service *service)
{
        size_t count = 0;

        for (size_t i = 0; i < service->holders.count; i++)
                count += service_phase_serves(service->holders.all[i].state.phase);
        return count;
}

static size_t count_standbys(const struct service *service)
{
        size_t count = 0;

        for (size_t i = 0; i < service->next.count; i++)
                count += !service->next.all[i].unhealthy;
        return count;
}

/* Without a majority the numbers are not known. */
static void put_counts(const struct services *services, const char *metric, const char *help,
                       size_t (*count)(const struct service *))
{
        struct bytes samples = { 0 };

        for (size_t i = 0; i < services->count && !services->unsure; i++) {
                line_printf(&samples, "%s{service=", metric);
                merge_put_value(&samples, services->all[i].name);
                line_printf(&samples, "} %zu\n", count(&services->all[i]));
        }
        merge_put_metric(&look.tail, metric, help, &samples);
}

static void answer_when_complete(void)
{
        struct bytes out = { 0 };
        struct asker *asker;

        if (look.problems || !look.has_jobs)
                return;
        put_reach(&out);
        put_nodes(&out);
        if (look.settings->prefix_count > 0)
                merge_put_locks(&out, &look.locks);
        bytes_put(&out, look.tail.data, look.tail.size);
        while ((asker = LIST_FIRST(&look.askers))) {
                LIST_REMOVE(asker, link);
                server_answer(asker->request, 200, FORMAT, out.data, out.size);
                free(asker);
        }
        bytes_done(&out);
        end_look();
}

static void on_problems(const struct cluster_view *view, _unused_ void *context)
{
        look.problems = NULL;
        problems_put_metrics(&look.tail, view->problems);
        answer_when_complete();
}

/* --- services and jobs --- */

static void finish_jobs(const char *jobs, bool has_all_jobs)
{
        jobs_put_metrics(&look.tail, jobs, has_all_jobs);
        look.has_jobs = true;
        answer_when_complete();
}

/* A node of version 1.0.0 refuses the question, and has no jobs. */
static void on_jobs(const struct cluster_view *view, _unused_ void *context)
{
        look.view = NULL;
        finish_jobs(view->jobs, view->last->outcome == DLOCK_YES || view->last->outcome == DLOCK_REJECTED);
}

static void on_services(const struct cluster_view *view, _unused_ void *context)
{
        look.view = NULL;
        if (view->services) {
                put_services(&look.tail, view->services);
                put_counts(view->services, "dlock_service_running", " On how many hosts a service runs and is healthy.",
                           count_running);
                put_counts(view->services, "dlock_service_standbys",
                           " How many healthy hosts wait to take a service over.", count_standbys);
        }
        if (!view->services || cluster_look(look.cluster, VIEW_JOBS, on_jobs, NULL, &look.view) < 0)
                finish_jobs("", false);
}

static void read_services(void)
{
        if (cluster_look(look.cluster, VIEW_SERVICES_QUICKLY, on_services, NULL, &look.view) < 0)
                finish_jobs("", false);
}

/* --- locks --- */

/* Another prefix has all locks of this one, too. They must not appear twice. */
static bool is_covered(size_t number)
{
        const char *prefix = look.settings->prefixes[number];

        for (size_t i = 0; i < look.settings->prefix_count; i++) {
                const char *other = look.settings->prefixes[i];

                if (i != number && strncmp(prefix, other, strlen(other)) == 0 &&
                    (strlen(other) < strlen(prefix) || i < number))
                        return true;
        }
        return false;
}

static void on_locks(const struct dlock_answer *answer, void *context);

/* Reads the locks after this name, and then those of the other prefixes. */
static void read_locks(const char *after)
{
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .after = after, .timeout_ms = PATIENCE_MS };

        while (look.prefix < look.settings->prefix_count && is_covered(look.prefix))
                look.prefix++;
        if (look.prefix == look.settings->prefix_count || look.locks.lacks_some) {
                read_services();
                return;
        }
        request.lock = look.settings->prefixes[look.prefix];
        if (cluster_ask(look.cluster, NULL, &request, on_locks, NULL, &look.call) < 0) {
                look.locks.lacks_some = true;
                read_services();
        }
}

static void on_locks(const struct dlock_answer *answer, _unused_ void *context)
{
        look.call = NULL;
        look.locks.lacks_some = look.locks.lacks_some || (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO);
        for (size_t i = 0; i < answer->count; i++)
                merge_add_lock(&look.locks, &answer->rows[i]);
        if (!answer->more)
                look.prefix++;
        read_locks(answer->more ? answer->rows[answer->count - 1].lock : NULL);
}

/* --- nodes --- */

static void on_remote(const struct dlock_answer *answer, _unused_ void *context)
{
        look.call = NULL;
        if (answer->outcome == DLOCK_YES && answer->data)
                look.remote = alloc_text(answer->data, answer->size);
        read_locks(NULL);
}

static void on_nodes(void)
{
        const struct dlock_request request = { .operation = DLOCK_OP_METRICS, .timeout_ms = PATIENCE_MS };
        struct node_metrics_answer first;

        if (node_metrics_get(look.reports, 0, &first) ||
            cluster_ask(look.cluster, NULL, &request, on_remote, NULL, &look.call) < 0)
                read_locks(NULL);
}

/* --- requests --- */

static void on_gone(_unused_ struct server_request *request, void *context)
{
        struct asker *asker = context;

        LIST_REMOVE(asker, link);
        free(asker);
        if (LIST_EMPTY(&look.askers))
                end_look();
}

void metrics_answer(struct server_request *request)
{
        struct asker *asker;

        if (LIST_EMPTY(&look.askers)) {
                look.cluster = request->cluster;
                look.settings = request->settings;
                if (node_metrics_query(&look.reports, request->loop, on_nodes) < 0) {
                        server_problem(request, 503, "busy",
                                       "This program has no memory or descriptor left to ask the nodes.");
                        return;
                }
                (void)cluster_look(look.cluster, VIEW_PROBLEMS, on_problems, NULL, &look.problems);
        }
        asker = alloc_zeroed(1, sizeof(*asker));
        asker->request = request;
        request->gone = on_gone;
        request->context = asker;
        LIST_INSERT_HEAD(&look.askers, asker, link);
}

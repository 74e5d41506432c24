#include "web/cluster/node_metrics.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "net/loop.h"

#define SOCKETS "/run/dlock/*.sock"
/* Prometheus waits for 10 s. A node that works answers within milliseconds. */
#define PATIENCE_MS 3000

struct node {
        struct node_metrics_answer answer;
        struct dlock *dlock; /* NULL: it has answered */
        struct loop_source *ready;
};

struct node_metrics {
        struct loop *loop;
        struct loop_source *timer;
        node_metrics_handler handler;
        struct node nodes[NODE_METRICS_MAX];
        size_t count;
        bool is_over; /* the handler was called */
};

static void finish_node(struct node *node, enum dlock_outcome outcome, const char *text, const char *reason)
{
        node->answer.outcome = outcome;
        node->answer.text = alloc_text(text, strlen(text));
        node->answer.reason = alloc_text(reason, strlen(reason));
        node->ready = loop_source_free(node->ready);
        node->dlock = dlock_free(node->dlock);
}

static void read_answer(struct node *node)
{
        struct dlock_answer answer;

        if (!node->dlock)
                return;
        (void)dlock_process(node->dlock);
        if (dlock_next(node->dlock, &answer) > 0)
                finish_node(node, answer.outcome, answer.data ? answer.data : "", answer.reason);
}

/* Runs when a node has sent something, and at each timeout. The handler comes last, because it may free everything. */
static void process_nodes(void *context, _unused_ uint32_t events)
{
        struct node_metrics *reports = context;
        int timeout_ms = PATIENCE_MS;
        bool is_waiting = false;

        for (struct node *node = reports->nodes; node < reports->nodes + reports->count; node++) {
                read_answer(node);
                is_waiting = is_waiting || node->dlock;
                if (node->dlock && dlock_get_timeout(node->dlock) >= 0)
                        timeout_ms = MIN(timeout_ms, dlock_get_timeout(node->dlock));
        }
        if (is_waiting) {
                loop_timer_set(reports->timer, clock_monotonic_ms() + (uint64_t)timeout_ms);
        } else if (!reports->is_over) {
                reports->is_over = true;
                reports->handler();
        }
}

static void query_node(struct node_metrics *reports, const char *server)
{
        const struct dlock_request request = { .operation = DLOCK_OP_METRICS, .timeout_ms = PATIENCE_MS };
        char error[256] = "no memory left";

        if (reports->count == NODE_METRICS_MAX)
                return;
        struct node *node = &reports->nodes[reports->count++];
        node->answer.server = alloc_text(server, strlen(server));
        if (dlock_new(&node->dlock, server, error, sizeof(error)) < 0 || dlock_submit(node->dlock, &request) < 0 ||
            loop_add_io(reports->loop, dlock_get_fd(node->dlock), EPOLLIN, process_nodes, reports, &node->ready) < 0)
                finish_node(node, DLOCK_UNREACHABLE, "", node->dlock ? dlock_get_error(node->dlock) : error);
}

/* The list may have TCP addresses too. Only a path, which is a Unix socket, is certain to be a node of this host. */
static void query_listed_sockets(struct node_metrics *reports, const char *servers)
{
        _cleanup_free_ char *list = alloc_text(servers, strlen(servers));
        char *rest = list, *server;

        while ((server = strsep(&rest, ", ")))
                if (*server == '/')
                        query_node(reports, server);
}

static void query_default_sockets(struct node_metrics *reports)
{
        _cleanup_(globfree) glob_t found = { 0 };

        if (glob(SOCKETS, 0, NULL, &found) == 0)
                for (size_t i = 0; i < found.gl_pathc; i++)
                        query_node(reports, found.gl_pathv[i]);
}

int node_metrics_query(struct node_metrics **ret_reports, struct loop *loop, node_metrics_handler handler)
{
        struct node_metrics *reports = alloc_zeroed(1, sizeof(*reports));
        const char *servers = getenv("DLOCK_SERVER");

        *reports = (struct node_metrics){ .loop = loop, .handler = handler };
        const int r = loop_add_timer(loop, process_nodes, reports, &reports->timer);
        if (r < 0) {
                free(reports);
                return r;
        }
        if (servers && *servers && strcmp(servers, "local") != 0)
                query_listed_sockets(reports, servers);
        else
                query_default_sockets(reports);
        /* Let process_nodes run at once, because libdlock connects only in dlock_process. */
        loop_timer_set(reports->timer, clock_monotonic_ms());
        *ret_reports = reports;
        return 0;
}

const struct node_metrics_answer *node_metrics_get(const struct node_metrics *reports, size_t number)
{
        return number < reports->count ? &reports->nodes[number].answer : NULL;
}

struct node_metrics *node_metrics_free(struct node_metrics *reports)
{
        if (!reports)
                return NULL;
        for (size_t i = 0; i < reports->count; i++) {
                struct node *node = &reports->nodes[i];

                loop_source_free(node->ready);
                dlock_free(node->dlock);
                free(node->answer.server);
                free(node->answer.text);
                free(node->answer.reason);
        }
        loop_source_free(reports->timer);
        free(reports);
        return NULL;
}

/* node_metrics.c - each node gets a handle of libdlock, which never blocks. It works when dlock_process() is called,
 * and always delivers an answer, at the latest that the time is over. */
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
        bool has_answered;

        /* These exist until it has answered. */
        struct dlock *dlock;
        struct loop_source *ready;
};

struct node_metrics {
        struct loop *loop;
        struct loop_source *timer;
        node_metrics_handler handler;
        struct node nodes[NODE_METRICS_MAX];
        size_t count;
        bool has_called_handler; /* the timer may still fire afterwards */
};

static void finish_node(struct node *node, enum dlock_outcome outcome, const char *text, const char *reason)
{
        node->has_answered = true;
        node->answer.outcome = outcome;
        node->answer.text = alloc_text(text, strlen(text));
        node->answer.reason = alloc_text(reason, strlen(reason));
        node->ready = loop_source_free(node->ready);
        node->dlock = dlock_free(node->dlock);
}

static void read_answer(struct node *node)
{
        struct dlock_answer answer;

        if (node->has_answered)
                return;
        (void)dlock_process(node->dlock);
        if (dlock_next(node->dlock, &answer) > 0)
                finish_node(node, answer.outcome, answer.data ? answer.data : "", answer.reason);
}

/* Returns how soon the handle must work again, even without input. */
static int get_timeout_ms(const struct node *node)
{
        const int timeout_ms = dlock_get_timeout(node->dlock);

        return timeout_ms >= 0 ? timeout_ms : PATIENCE_MS;
}

/* Runs when a node has sent something, and at each timeout. The handler comes last, because it may free everything. */
static void process_nodes(void *context, _unused_ uint32_t events)
{
        struct node_metrics *query = context;
        int timeout_ms = PATIENCE_MS;
        bool is_waiting = false;

        for (size_t i = 0; i < query->count; i++) {
                struct node *node = &query->nodes[i];

                read_answer(node);
                if (!node->has_answered) {
                        is_waiting = true;
                        timeout_ms = MIN(timeout_ms, get_timeout_ms(node));
                }
        }

        if (is_waiting) {
                loop_timer_set(query->timer, clock_monotonic_ms() + (uint64_t)timeout_ms);
        } else if (!query->has_called_handler) {
                query->has_called_handler = true;
                query->handler();
        }
}

static bool submit_request(struct node_metrics *query, struct node *node)
{
        const struct dlock_request request = { .operation = DLOCK_OP_METRICS, .timeout_ms = PATIENCE_MS };

        if (dlock_submit(node->dlock, &request) < 0)
                return false;
        return loop_add_io(query->loop, dlock_get_fd(node->dlock), EPOLLIN, process_nodes, query, &node->ready) >= 0;
}

/* A node that cannot be asked counts as unreachable. Nodes above the limit are left out. */
static void query_node(struct node_metrics *query, const char *server)
{
        char error[256] = "no memory left";

        if (query->count == NODE_METRICS_MAX)
                return;

        struct node *node = &query->nodes[query->count];
        query->count++;
        node->answer.server = alloc_text(server, strlen(server));

        if (dlock_new(&node->dlock, server, error, sizeof(error)) < 0)
                finish_node(node, DLOCK_UNREACHABLE, /* text= */ "", error);
        else if (!submit_request(query, node))
                finish_node(node, DLOCK_UNREACHABLE, /* text= */ "", dlock_get_error(node->dlock));
}

/* The list may have TCP addresses too. Only a path, which is a Unix socket, is certain to be a node of this host. */
static void query_listed_sockets(struct node_metrics *query, const char *servers)
{
        _cleanup_free_ char *list = alloc_text(servers, strlen(servers));
        char *rest = list, *server;

        while ((server = strsep(&rest, ", ")))
                if (*server == '/')
                        query_node(query, server);
}

static void query_default_sockets(struct node_metrics *query)
{
        _cleanup_(globfree) glob_t found = { 0 };

        if (glob(SOCKETS, 0, NULL, &found) == 0)
                for (size_t i = 0; i < found.gl_pathc; i++)
                        query_node(query, found.gl_pathv[i]);
}

int node_metrics_query(struct node_metrics **ret_query, struct loop *loop, node_metrics_handler handler)
{
        struct node_metrics *query = alloc_zeroed(1, sizeof(*query));
        const char *servers = getenv("DLOCK_SERVER");

        *query = (struct node_metrics){ .loop = loop, .handler = handler };
        const int r = loop_add_timer(loop, process_nodes, query, &query->timer);
        if (r < 0) {
                free(query);
                return r;
        }

        const bool names_servers = servers && servers[0] != '\0' && strcmp(servers, "local") != 0;
        if (names_servers)
                query_listed_sockets(query, servers);
        else
                query_default_sockets(query);

        /* Let process_nodes run at once, because libdlock connects only in dlock_process. */
        loop_timer_set(query->timer, clock_monotonic_ms());
        *ret_query = query;
        return 0;
}

const struct node_metrics_answer *node_metrics_get(const struct node_metrics *query, size_t number)
{
        return number < query->count ? &query->nodes[number].answer : NULL;
}

struct node_metrics *node_metrics_free(struct node_metrics *query)
{
        if (!query)
                return NULL;
        for (size_t i = 0; i < query->count; i++) {
                struct node *node = &query->nodes[i];

                loop_source_free(node->ready);
                dlock_free(node->dlock);
                free(node->answer.server);
                free(node->answer.text);
                free(node->answer.reason);
        }
        loop_source_free(query->timer);
        free(query);
        return NULL;
}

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
        struct node_metrics *reports;
        char *server;
        struct dlock *dlock; /* NULL: it has answered */
        struct loop_source *ready;
        enum dlock_outcome outcome;
        char *text, *reason;
};

struct node_metrics {
        struct loop *loop;
        struct loop_source *timer;
        node_metrics_handler handler;
        struct node items[NODE_METRICS_MAX];
        size_t count, waiting;
        bool is_over; /* the handler was called */
};

static void end_question(struct node *node, enum dlock_outcome outcome, const char *text, const char *reason)
{
        node->outcome = outcome;
        node->text = alloc_text(text, strlen(text));
        node->reason = alloc_text(reason, strlen(reason));
        node->ready = loop_source_free(node->ready);
        node->dlock = dlock_free(node->dlock);
        node->reports->waiting--;
}

static void read_answer(struct node *node)
{
        struct dlock_answer answer;

        if (!node->dlock)
                return;
        (void)dlock_process(node->dlock);
        if (dlock_next(node->dlock, &answer) > 0)
                end_question(node, answer.outcome, answer.data ? answer.data : "", answer.reason);
}

/* The handler comes last, because it may free the nodes. The timer may still fire after it. */
static void finish_or_set_timer(struct node_metrics *reports)
{
        int least = PATIENCE_MS, timeout;

        if (reports->is_over)
                return;
        if (reports->waiting == 0) {
                reports->is_over = true;
                reports->handler();
                return;
        }
        for (size_t i = 0; i < reports->count; i++) {
                timeout = reports->items[i].dlock ? dlock_get_timeout(reports->items[i].dlock) : -1;
                if (timeout >= 0)
                        least = MIN(least, timeout);
        }
        loop_timer_set(reports->timer, clock_monotonic_ms() + (uint64_t)least);
}

static void on_ready(void *context, _unused_ uint32_t events)
{
        struct node *node = context;

        read_answer(node);
        finish_or_set_timer(node->reports);
}

static void on_time(void *context, _unused_ uint32_t events)
{
        struct node_metrics *reports = context;

        for (size_t i = 0; i < reports->count; i++)
                read_answer(&reports->items[i]);
        finish_or_set_timer(reports);
}

static void query_node(struct node_metrics *reports, const char *server)
{
        const struct dlock_request request = { .operation = DLOCK_OP_METRICS, .timeout_ms = PATIENCE_MS };
        struct node *node = &reports->items[reports->count];
        char error[256] = "no memory left";

        if (reports->count == NODE_METRICS_MAX)
                return;
        reports->count++;
        reports->waiting++;
        node->reports = reports;
        node->server = alloc_text(server, strlen(server));
        if (dlock_new(&node->dlock, server, error, sizeof(error)) < 0 || dlock_submit(node->dlock, &request) < 0 ||
            loop_add_io(reports->loop, dlock_get_fd(node->dlock), EPOLLIN, on_ready, node, &node->ready) < 0)
                end_question(node, DLOCK_UNREACHABLE, "", node->dlock ? dlock_get_error(node->dlock) : error);
}

static void ask_named(struct node_metrics *reports, const char *servers)
{
        _cleanup_free_ char *list = alloc_text(servers, strlen(servers));
        char *rest = list, *server;

        while ((server = strsep(&rest, ", ")))
                if (*server == '/')
                        query_node(reports, server);
}

static void ask_all(struct node_metrics *reports)
{
        glob_t found = { 0 };

        if (glob(SOCKETS, 0, NULL, &found) == 0)
                for (size_t i = 0; i < found.gl_pathc; i++)
                        query_node(reports, found.gl_pathv[i]);
        globfree(&found);
}

int node_metrics_query(struct node_metrics **ret_reports, struct loop *loop, node_metrics_handler handler)
{
        struct node_metrics *reports = alloc_zeroed(1, sizeof(*reports));
        const char *servers = getenv("DLOCK_SERVER");
        int r;

        *reports = (struct node_metrics){ .loop = loop, .handler = handler };
        r = loop_add_timer(loop, on_time, reports, &reports->timer);
        if (r < 0) {
                free(reports);
                return r;
        }
        if (servers && *servers && strcmp(servers, "local") != 0)
                ask_named(reports, servers);
        else
                ask_all(reports);
        loop_timer_set(reports->timer, clock_monotonic_ms()); /* the library connects then */
        *ret_reports = reports;
        return 0;
}

bool node_metrics_get(const struct node_metrics *reports, size_t number, struct node_metrics_answer *ret_report)
{
        const struct node *node = &reports->items[number];

        if (number >= reports->count)
                return false;
        *ret_report = (struct node_metrics_answer){
                .server = node->server, .outcome = node->outcome, .text = node->text, .reason = node->reason
        };
        return true;
}

struct node_metrics *node_metrics_free(struct node_metrics *reports)
{
        if (!reports)
                return NULL;
        for (size_t i = 0; i < reports->count; i++) {
                struct node *node = &reports->items[i];

                loop_source_free(node->ready);
                dlock_free(node->dlock);
                free(node->server);
                free(node->text);
                free(node->reason);
        }
        loop_source_free(reports->timer);
        free(reports);
        return NULL;
}

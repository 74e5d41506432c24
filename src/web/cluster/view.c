/* view.c - fetches the list of nodes, jobs, problems or services, and shares it among the HTTP requests that want it.
 * So each list is fetched once and is in memory once, however many clients ask at the same time.
 *
 * Each kind of list has one struct view, which has the state of its fetch. Each waiting caller has a struct
 * cluster_look, and gets the finished list as a struct cluster_view.
 *
 * Fetching a list takes several requests to the node, one after the other:
 *
 * 1. cluster_look adds its caller to view->waiters, the callers that wait for the list. The first caller starts the
 *    fetch.
 * 2. The event loop passes each answer to on_answer, which sends the next request. view->call is the open request, so
 *    it is NULL when no fetch is in progress.
 * 3. After the last answer, view_deliver calls the handler of each waiting caller.
 *
 * The list is then freed. Only the list of nodes is cached for a moment. Callers that find it in the cache get it at
 * the end of the iteration, when observer.c calls view_deliver. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "report/problems.h"
#include "web/cluster/observer.h"

/* The timeout of each request. Prometheus waits for 10 s, and the fetch of the problems gives up only after two
 * requests have failed. */
#define TIMEOUT_MS 3000

/* A caller that waits for a list. */
struct cluster_look {
        LIST_ENTRY(cluster_look) link;
        struct view *view;
        cluster_view_handler handler;
        void *context;
};

/* Takes the place of the answer to a request that could not be sent. */
static const struct dlock_answer not_sent = { .outcome = DLOCK_UNKNOWN,
                                              .reason = "Too many requests wait for the cluster." };

/* Each fetch_ function makes one step of a fetch: it stores the answer to the previous request in the view, and fills
 * in the next request. At the start of a fetch, the answer is NULL. The function returns false if no request is left to
 * send.
 *
 * This one asks for the status, the members and the links, in that order. So the answer belongs to the first of these
 * that the view still lacks. The links are left out if a member is too old to report them.
 *
 * An answer lives only until the next one. So the status and the members are taken over from the handle that has
 * received them, the "reader". */
static bool fetch_nodes(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
{
        if (!answer) {
                request->operation = DLOCK_OP_STATUS;
                return true;
        }
        if (!view->status) {
                view->status = dlock_answer_keep(cluster_get_reader(view->cluster));
                request->operation = DLOCK_OP_MEMBERS;
                return answer->outcome == DLOCK_YES;
        }
        /* A later request could not be sent. If the first one cannot, cluster_look fails, and no answer comes here. */
        if (answer == &not_sent)
                return false;
        if (!view->members) {
                view->members = members_take(cluster_get_reader(view->cluster));
                request->operation = DLOCK_OP_LINKS;
                return view->members->knows_links;
        }
        members_add_links(view->members, answer->outcome == DLOCK_YES ? answer->data : NULL);
        return false;
}

/* The jobs come as pages of text, which are joined in view->jobs. Each page begins after the last job of the previous
 * one. */
static bool fetch_jobs(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
{
        const char *text = answer && answer->data ? answer->data : "", *end = text;

        if (answer && answer->outcome != DLOCK_YES) {
                bytes_clear(&view->jobs);
                return false;
        }
        *view->after = 0;
        for (struct job job; jobs_next(&end, &job);)
                (void)strcpy(view->after, job.name);
        bytes_put(&view->jobs, text, (size_t)(end - text));
        *request = jobs_request(NULL, view->after);
        return !answer || (answer->more && *view->after);
}

static bool fetch_problems(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
{
        if (answer)
                problems_take(view->problems, cluster_get_reader(view->cluster), answer);
        else
                view->problems = problems_new();
        return problems_next(view->problems, request);
}

static bool fetch_services(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
{
        /* VIEW_SERVICES_QUICKLY is for the metrics. It reads one page of locks, and then only those with waiters. */
        unsigned pages = view->kind == VIEW_SERVICES ? WEB_SEARCH_ROWS_MAX / DLOCK_PAGE_MAX : 1;

        if (!answer)
                view->services = services_new(SERVICES_UNITS, pages);
        else if (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO)
                services_take(view->services, answer);
        else
                services_free(&view->services);
        return view->services && services_next(view->services, request);
}

static const struct {
        bool (*fetch_step)(struct view *view, const struct dlock_answer *answer, struct dlock_request *request);
        uint32_t timeout_ms; /* 0: the default */
        uint32_t cache_ms;   /* 0: the list is not cached */
} kinds[VIEW_KINDS] = {
        [VIEW_NODES] = { fetch_nodes, TIMEOUT_MS, WEB_VIEW_MS },     [VIEW_JOBS] = { fetch_jobs, TIMEOUT_MS, 0 },
        [VIEW_PROBLEMS] = { fetch_problems, TIMEOUT_MS, 0 },         [VIEW_SERVICES] = { fetch_services, 0, 0 },
        [VIEW_SERVICES_QUICKLY] = { fetch_services, TIMEOUT_MS, 0 },
};

void view_clear(struct view *view)
{
        view->call = cluster_forget(view->call);
        view->status = dlock_answer_free(view->status);
        members_free(&view->members);
        bytes_done(&view->jobs);
        problems_free(&view->problems);
        services_free(&view->services);
}

/* last_answer is the answer that has ended the fetch. It tells the callers why a list is missing. */
void view_deliver(struct view *view, const struct dlock_answer *last_answer)
{
        const struct cluster_view result = { view->status,   view->members ? view->members : &members_none,
                                             last_answer,    (const char *)view->jobs.data,
                                             view->problems, view->services };
        struct cluster_look *look;

        /* During a fetch, the list is incomplete, and nobody gets it. A handler may start the next fetch. */
        while (!view->call && (look = LIST_FIRST(&view->waiters))) {
                LIST_REMOVE(look, link);
                look->handler(&result, look->context);
                free(look);
        }
}

static void on_answer(const struct dlock_answer *answer, void *context);

/* Returns 0 if it has sent the next request, or if none is left. Returns -errno if it could not send the request. */
static int send_next_request(struct view *view, const struct dlock_answer *answer)
{
        struct dlock_request request = { 0 };

        if (!kinds[view->kind].fetch_step(view, answer, &request))
                return 0;
        request.timeout_ms = kinds[view->kind].timeout_ms;
        return cluster_ask(view->cluster, NULL, &request, on_answer, view, &view->call);
}

static void on_answer(const struct dlock_answer *answer, void *context)
{
        struct view *view = context;

        view->call = NULL;
        /* A request that cannot be sent counts as answered by not_sent, and the fetch decides whether to go on. */
        while (send_next_request(view, answer) < 0)
                answer = &not_sent;
        if (view->call)
                return;
        /* No request is open, so the fetch is complete. */
        bytes_put_u8(&view->jobs, '\0'); /* makes the jobs a string, which is empty for other kinds */
        view->fresh_until_ms = clock_monotonic_ms() + kinds[view->kind].cache_ms;
        view_deliver(view, answer);
        if (kinds[view->kind].cache_ms == 0)
                view_clear(view);
}

int cluster_look(struct cluster *cluster, enum view_kind kind, cluster_view_handler handler, void *context,
                 struct cluster_look **ret_look)
{
        struct observer *observer = cluster_get_context(cluster);
        struct view *view = &observer->views[kind];

        if (!view->call && LIST_EMPTY(&view->waiters) && clock_monotonic_ms() >= view->fresh_until_ms) {
                view_clear(view);
                view->cluster = cluster;
                view->kind = kind;
                const int r = send_next_request(view, NULL);
                if (r < 0)
                        return r;
        }
        *ret_look = alloc_zeroed(1, sizeof(**ret_look));
        **ret_look = (struct cluster_look){ .view = view, .handler = handler, .context = context };
        LIST_INSERT_HEAD(&view->waiters, *ret_look, link);
        cluster_wake(cluster);
        return 0;
}

void cluster_forget_look(struct cluster_look *look)
{
        if (!look)
                return;
        LIST_REMOVE(look, link);
        /* If the last caller leaves during a fetch, the fetch is cancelled, unless its result will be cached. */
        if (look->view->call && LIST_EMPTY(&look->view->waiters) && kinds[look->view->kind].cache_ms == 0)
                view_clear(look->view);
        free(look);
}

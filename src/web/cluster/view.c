/* view.c - reads the nodes, jobs, problems or services. All who look during one reading share it.
 *
 * So the nodes answer one question at a time, and each list is in memory once, however many clients ask. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "report/problems.h"
#include "web/cluster/observer.h"

/* For each request. A reading of problems ends after two that fail, and Prometheus waits for 10 s. */
#define TIMEOUT_MS 3000

struct cluster_look {
        LIST_ENTRY(cluster_look) link;
        struct view *view;
        cluster_view_handler handler;
        void *context;
};

static const struct dlock_answer busy_answer = { .outcome = DLOCK_UNKNOWN,
                                                 .reason = "Too many requests wait for the cluster." };

/* Each step_ function takes an answer, or NULL at the start, and fills in the next request. It returns false when the
 * reading is over. This one asks for the status, the members and the links, in that order. */
static bool step_nodes(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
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
        if (answer == &busy_answer)
                return false;
        if (!view->members) {
                view->members = members_take(cluster_get_reader(view->cluster));
                request->operation = DLOCK_OP_LINKS;
                return view->members->knows_links;
        }
        members_add_links(view->members, answer->outcome == DLOCK_YES ? answer->data : NULL);
        return false;
}

static bool step_jobs(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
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

static bool step_problems(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
{
        if (answer)
                problems_take(view->problems, cluster_get_reader(view->cluster), answer);
        else
                view->problems = problems_new();
        return problems_next(view->problems, request);
}

static bool step_services(struct view *view, const struct dlock_answer *answer, struct dlock_request *request)
{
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
        bool (*step)(struct view *view, const struct dlock_answer *answer, struct dlock_request *request);
        uint32_t timeout_ms; /* 0: the default */
        uint32_t kept_ms;    /* the result is reused for this time, and the reading goes on if nobody looks */
} kinds[VIEW_KINDS] = {
        [VIEW_NODES] = { step_nodes, TIMEOUT_MS, WEB_VIEW_MS },     [VIEW_JOBS] = { step_jobs, TIMEOUT_MS, 0 },
        [VIEW_PROBLEMS] = { step_problems, TIMEOUT_MS, 0 },         [VIEW_SERVICES] = { step_services, 0, 0 },
        [VIEW_SERVICES_QUICKLY] = { step_services, TIMEOUT_MS, 0 },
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

void view_show(struct view *view, const struct dlock_answer *last)
{
        const struct cluster_view shown = { view->status,   view->members ? view->members : &members_none,
                                            last,           (const char *)view->jobs.data,
                                            view->problems, view->services };
        struct cluster_look *look;

        while (!view->call && (look = LIST_FIRST(&view->looking))) {
                LIST_REMOVE(look, link);
                look->handler(&shown, look->context);
                free(look);
        }
}

static void on_answer(const struct dlock_answer *answer, void *context);

/* Returns 0 if it has sent the next request, or if the reading is over. */
static int advance(struct view *view, const struct dlock_answer *answer)
{
        struct dlock_request request = { 0 };

        if (!kinds[view->kind].step(view, answer, &request))
                return 0;
        request.timeout_ms = kinds[view->kind].timeout_ms;
        return cluster_ask(view->cluster, NULL, &request, on_answer, view, &view->call);
}

static void on_answer(const struct dlock_answer *answer, void *context)
{
        struct view *view = context;

        view->call = NULL;
        /* If the next request cannot be sent, the step gets a made-up answer for it. */
        while (advance(view, answer) < 0)
                answer = &busy_answer;
        if (view->call)
                return;
        bytes_put_u8(&view->jobs, '\0');
        view->fresh_until_ms = clock_monotonic_ms() + kinds[view->kind].kept_ms;
        view_show(view, answer);
        if (kinds[view->kind].kept_ms == 0)
                view_clear(view);
}

int cluster_look(struct cluster *cluster, enum view_kind kind, cluster_view_handler handler, void *context,
                 struct cluster_look **ret_look)
{
        struct observer *observer = cluster_get_context(cluster);
        struct view *view = &observer->views[kind];

        if (!view->call && LIST_EMPTY(&view->looking) && clock_monotonic_ms() >= view->fresh_until_ms) {
                int r;

                view_clear(view);
                view->cluster = cluster;
                view->kind = kind;
                r = advance(view, NULL);
                if (r < 0)
                        return r;
        }
        *ret_look = alloc_zeroed(1, sizeof(**ret_look));
        **ret_look = (struct cluster_look){ .view = view, .handler = handler, .context = context };
        LIST_INSERT_HEAD(&view->looking, *ret_look, link);
        cluster_wake(cluster);
        return 0;
}

void cluster_forget_look(struct cluster_look *look)
{
        if (!look)
                return;
        LIST_REMOVE(look, link);
        if (look->view->call && LIST_EMPTY(&look->view->looking) && kinds[look->view->kind].kept_ms == 0)
                view_clear(look->view);
        free(look);
}

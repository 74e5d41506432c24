/* view.c - sends the requests of a fetch one after the other, and hands its result to all who wait.
 *
 * fetch_begin() and fetch_take() say which request comes next. Say that clients ask for the nodes:
 *
 *     A looks   The fetch starts.
 *     B looks   It joins A. When the last answer comes, both get the list.
 *     C looks   Within WEB_VIEW_MS, it gets the cached list in this round of the event loop. Later it is like A. */
#include "web/cluster/view.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "web/limits.h"

/* The timeout of each request. Prometheus waits for 10 s, and the fetch of the problems gives up only after two
 * requests have failed. */
#define TIMEOUT_MS 3000
#define TIMEOUT_OF_LIBRARY 0

static const struct {
        uint32_t timeout_ms;
        bool has_cache;
} policies[VIEW_KINDS] = {
        [VIEW_NODES] = { .timeout_ms = TIMEOUT_MS, .has_cache = true },
        [VIEW_JOBS] = { .timeout_ms = TIMEOUT_MS },
        [VIEW_PROBLEMS] = { .timeout_ms = TIMEOUT_MS },
        [VIEW_SERVICES_QUICKLY] = { .timeout_ms = TIMEOUT_MS },
        [VIEW_SERVICES] = { .timeout_ms = TIMEOUT_OF_LIBRARY }, /* Prometheus never waits for this list */
};

struct cluster_look {
        LIST_ENTRY(cluster_look) link;
        struct view *view;
        cluster_view_handler handler;
        void *context;
};

static void on_answer(const struct dlock_answer *answer, void *context);

static bool is_fetching(const struct view *view)
{
        return view->call != NULL;
}

static bool has_cache(const struct view *view)
{
        return policies[view->kind].has_cache;
}

void view_init(struct view *view, struct cluster *cluster, enum view_kind kind)
{
        *view = (struct view){ .cluster = cluster, .kind = kind };
}

void view_clear(struct view *view)
{
        view->call = cluster_forget(view->call);
        fetch_clear(&view->fetch);
}

/* --- the result --- */

static void deliver(struct view *view, const struct dlock_answer *last_answer)
{
        const struct cluster_view result = fetch_get_result(&view->fetch, last_answer);

        /* During a fetch, the list is incomplete, and nobody gets it. A handler may start the next fetch. */
        while (!is_fetching(view) && !LIST_EMPTY(&view->looks)) {
                struct cluster_look *look = LIST_FIRST(&view->looks);

                LIST_REMOVE(look, link);
                look->handler(&result, look->context);
                free(look);
        }
}

void view_deliver_cached(struct view *view)
{
        deliver(view, /* last_answer= */ NULL);
}

/* --- the fetch --- */

static int send_request(struct view *view, struct dlock_request *request)
{
        request->timeout_ms = policies[view->kind].timeout_ms;

        return cluster_ask(view->cluster, /* client= */ NULL, request, on_answer, view, &view->call);
}

static int start_fetch(struct view *view)
{
        struct dlock_request request;

        if (!fetch_begin(&view->fetch, view->kind, cluster_get_reader(view->cluster), &request))
                return 0;

        return send_request(view, &request);
}

static void end_fetch(struct view *view, const struct dlock_answer *last_answer)
{
        if (has_cache(view)) {
                view->fresh_until_ms = clock_monotonic_ms() + WEB_VIEW_MS;
                deliver(view, last_answer);
        } else {
                deliver(view, last_answer);
                view_clear(view);
        }
}

static void on_answer(const struct dlock_answer *answer, void *context)
{
        struct view *view = context;
        struct dlock_request request;

        view->call = NULL;
        while (fetch_take(&view->fetch, answer, &request)) {
                if (send_request(view, &request) == 0)
                        return;

                /* The fetch decides whether it goes on without this answer. */
                answer = &fetch_not_sent;
        }

        end_fetch(view, answer);
}

/* --- looks --- */

static bool needs_fetch(const struct view *view)
{
        /* Other looks are about to get a list, which a new one can share. */
        if (is_fetching(view) || !LIST_EMPTY(&view->looks))
                return false;

        return !has_cache(view) || clock_monotonic_ms() >= view->fresh_until_ms;
}

int view_add_look(struct view *view, cluster_view_handler handler, void *context, struct cluster_look **ret_look)
{
        if (needs_fetch(view)) {
                const int r = start_fetch(view);
                if (r < 0)
                        return r;
        }

        struct cluster_look *look = alloc_zeroed(1, sizeof(*look));

        *look = (struct cluster_look){ .view = view, .handler = handler, .context = context };
        LIST_INSERT_HEAD(&view->looks, look, link);
        cluster_wake(view->cluster); /* leads to view_deliver_cached() */

        *ret_look = look;
        return 0;
}

void cluster_forget_look(struct cluster_look *look)
{
        if (!look)
                return;

        struct view *view = look->view;

        LIST_REMOVE(look, link);
        free(look);

        /* If the last caller leaves during a fetch, the fetch is cancelled, unless its result will be cached. */
        if (is_fetching(view) && LIST_EMPTY(&view->looks) && !has_cache(view))
                view_clear(view);
}

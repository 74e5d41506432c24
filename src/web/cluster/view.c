/* view.c - the state of the cluster, asked for once a second at most. */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "report/members.h"
#include "web/cluster/observer.h"

/* Nobody waits longer for a node that is silent. */
#define TIMEOUT_MS 3000

struct cluster_look {
        LIST_ENTRY(cluster_look) link;
        cluster_view_handler handler;
        void *context;
};

static struct view *get_view(const struct cluster *cluster)
{
        struct observer *observer = cluster_get_context(cluster);

        return &observer->view;
}

static void forget_view(struct view *view)
{
        view->status = dlock_answer_free(view->status);
        members_free(&view->members);
}

static void show_view(struct view *view)
{
        const struct cluster_view shown = { view->status, view->members ? view->members : &members_none };
        struct cluster_look *look;

        while ((look = LIST_FIRST(&view->looking))) {
                LIST_REMOVE(look, link);
                look->handler(&shown, look->context);
                free(look);
        }
}

static void finish_view(struct view *view)
{
        view->asking = false;
        view->taken_ms = clock_monotonic_ms();
        show_view(view);
}

static void on_links(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;

        members_add_links(get_view(cluster)->members, answer->outcome == DLOCK_YES ? answer->data : NULL);
        finish_view(get_view(cluster));
}

static void on_members(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;
        const struct dlock_request request = { .operation = DLOCK_OP_LINKS, .timeout_ms = TIMEOUT_MS };

        (void)answer;
        get_view(cluster)->members = members_take(cluster_get_reader(cluster));
        if (!get_view(cluster)->members->knows_links ||
            cluster_ask(cluster, NULL, &request, on_links, cluster, NULL) < 0)
                finish_view(get_view(cluster));
}

static void on_status(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;
        const struct dlock_request request = { .operation = DLOCK_OP_MEMBERS, .timeout_ms = TIMEOUT_MS };

        forget_view(get_view(cluster));
        get_view(cluster)->status = dlock_answer_keep(cluster_get_reader(cluster));
        if (answer->outcome != DLOCK_YES || cluster_ask(cluster, NULL, &request, on_members, cluster, NULL) < 0)
                finish_view(get_view(cluster));
}

void view_iterate(struct view *view)
{
        if (!view->asking && !LIST_EMPTY(&view->looking))
                show_view(view);
}

static bool is_fresh(const struct view *view)
{
        return view->taken_ms != 0 && clock_monotonic_ms() - view->taken_ms < WEB_VIEW_MS;
}

int cluster_look(struct cluster *cluster, cluster_view_handler handler, void *context, struct cluster_look **ret_look)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS, .timeout_ms = TIMEOUT_MS };
        struct view *view = get_view(cluster);
        struct cluster_look *look;

        if (!view->asking && !is_fresh(view)) {
                int r = cluster_ask(cluster, NULL, &request, on_status, cluster, NULL);

                if (r < 0)
                        return r;
                view->asking = true;
        }
        look = alloc_zeroed(1, sizeof(*look));
        *look = (struct cluster_look){ .handler = handler, .context = context };
        LIST_INSERT_HEAD(&view->looking, look, link);
        cluster_wake(cluster);
        *ret_look = look;
        return 0;
}

void cluster_forget_look(struct cluster_look *look)
{
        if (look)
                LIST_REMOVE(look, link);
        free(look);
}

void view_done(struct view *view)
{
        struct cluster_look *look;

        while ((look = LIST_FIRST(&view->looking))) {
                LIST_REMOVE(look, link);
                free(look);
        }
        forget_view(view);
}

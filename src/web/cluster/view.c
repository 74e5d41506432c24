/* view.c - the state of the cluster, asked for once a second at most. */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "report/members.h"
#include "web/cluster/cluster_internal.h"

/* Nobody waits longer for a node that is silent. */
#define TIMEOUT_MS 3000

static void forget_view(struct view *view)
{
        view->status = dlock_answer_free(view->status);
        members_free(&view->members);
}

static void show_view(struct view *view)
{
        const struct cluster_view shown = { view->status, view->members ? view->members : &members_none };
        struct cluster_call *call;

        while ((call = LIST_FIRST(&view->looking))) {
                LIST_REMOVE(call, link);
                call->look(&shown, call->context);
                free(call);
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

        members_add_links(cluster->view.members, answer->outcome == DLOCK_YES ? answer->data : NULL);
        finish_view(&cluster->view);
}

static void on_members(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;
        const struct dlock_request request = { .operation = DLOCK_OP_LINKS, .timeout_ms = TIMEOUT_MS };

        (void)answer;
        cluster->view.members = members_take(cluster->reader->dlock);
        if (!cluster->view.members->knows_links || cluster_ask(cluster, NULL, &request, on_links, cluster, NULL) < 0)
                finish_view(&cluster->view);
}

static void on_status(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;
        const struct dlock_request request = { .operation = DLOCK_OP_MEMBERS, .timeout_ms = TIMEOUT_MS };

        forget_view(&cluster->view);
        cluster->view.status = dlock_answer_keep(cluster->reader->dlock);
        if (answer->outcome != DLOCK_YES || cluster_ask(cluster, NULL, &request, on_members, cluster, NULL) < 0)
                finish_view(&cluster->view);
}

void view_iterate(struct cluster *cluster)
{
        struct view *view = &cluster->view;

        if (!view->asking && !LIST_EMPTY(&view->looking))
                show_view(view);
}

static bool is_fresh(const struct view *view)
{
        return view->taken_ms != 0 && clock_monotonic_ms() - view->taken_ms < WEB_VIEW_MS;
}

int cluster_look(struct cluster *cluster, cluster_view_handler handler, void *context, struct cluster_call **ret_call)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS, .timeout_ms = TIMEOUT_MS };
        struct view *view = &cluster->view;
        struct cluster_call *call;

        if (!view->asking && !is_fresh(view)) {
                int r = cluster_ask(cluster, NULL, &request, on_status, cluster, NULL);

                if (r < 0)
                        return r;
                view->asking = true;
        }
        call = alloc_zeroed(1, sizeof(*call));
        *call = (struct cluster_call){ .look = handler, .context = context };
        LIST_INSERT_HEAD(&view->looking, call, link);
        loop_want_turn(cluster->iteration);
        if (ret_call)
                *ret_call = call;
        return 0;
}

void view_done(struct view *view)
{
        struct cluster_call *call;

        while ((call = LIST_FIRST(&view->looking))) {
                LIST_REMOVE(call, link);
                free(call);
        }
        forget_view(view);
}

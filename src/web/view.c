/* view.c - the state of the cluster, asked for once a second at most. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "report/links.h"
#include "web/cluster_internal.h"

/* Nobody waits longer for a node that is silent. */
#define TIMEOUT_MS 3000
/* The most texts in one answer: server, reason, five of a status, and two of each member. */
#define TEXTS_MAX 400

static const char *keep(struct view *view, const char *text)
{
        if (!text || view->text_count == TEXTS_MAX)
                return "";
        if (!view->texts)
                view->texts = alloc_zeroed(TEXTS_MAX, sizeof(*view->texts));
        return view->texts[view->text_count++] = alloc_text(text, strlen(text));
}

static void forget(struct view *view)
{
        while (view->text_count > 0)
                free(view->texts[--view->text_count]);
        free(view->rows);
        view->rows = NULL;
        view->links = "";
        view->status = view->members = (struct dlock_answer){ 0 };
}

static void keep_answer(struct view *view, const struct dlock_answer *answer, struct dlock_answer *copy)
{
        *copy = *answer;
        copy->lock = "";
        copy->owner = NULL;
        copy->reason = keep(view, answer->reason);
        copy->server = keep(view, answer->server);
}

static void keep_status(struct view *view, const struct dlock_answer *answer)
{
        struct dlock_status *fields = &view->status_fields;

        forget(view);
        keep_answer(view, answer, &view->status);
        if (!answer->status)
                return;
        *fields = *answer->status;
        fields->node = keep(view, fields->node);
        fields->role = keep(view, fields->role);
        fields->leader = keep(view, fields->leader);
        fields->cluster = keep(view, fields->cluster);
        fields->version = keep(view, fields->version);
        view->status.status = fields;
}

static void keep_members(struct view *view, const struct dlock_answer *answer)
{
        keep_answer(view, answer, &view->members);
        view->rows = alloc_zeroed(answer->count + 1, sizeof(*view->rows));
        view->members.members = view->rows;
        for (size_t i = 0; i < answer->count; i++) {
                view->rows[i] = answer->members[i];
                view->rows[i].name = keep(view, answer->members[i].name);
                view->rows[i].address = keep(view, answer->members[i].address);
        }
}

static void show(struct view *view)
{
        const struct cluster_view shown = { .status = &view->status, .members = &view->members, .links = view->links };
        struct cluster_call *call;

        while ((call = LIST_FIRST(&view->looking))) {
                LIST_REMOVE(call, link);
                call->look(&shown, call->context);
                free(call);
        }
}

static void take(struct view *view)
{
        view->asking = false;
        view->taken_ms = clock_monotonic_ms();
        show(view);
}

static void on_links(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;

        if (answer->outcome == DLOCK_YES && answer->data)
                cluster->view.links = keep(&cluster->view, answer->data);
        take(&cluster->view);
}

static void on_members(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;
        const struct dlock_request request = { .operation = DLOCK_OP_LINKS, .timeout_ms = TIMEOUT_MS };

        keep_members(&cluster->view, answer);
        if (!links_are_known(answer) || cluster_ask(cluster, NULL, &request, on_links, cluster, NULL) < 0)
                take(&cluster->view);
}

static void on_status(const struct dlock_answer *answer, void *context)
{
        struct cluster *cluster = context;
        const struct dlock_request request = { .operation = DLOCK_OP_MEMBERS, .timeout_ms = TIMEOUT_MS };

        keep_status(&cluster->view, answer);
        cluster->view.members = cluster->view.status;
        if (answer->outcome != DLOCK_YES || cluster_ask(cluster, NULL, &request, on_members, cluster, NULL) < 0)
                take(&cluster->view);
}

void view_turn(struct cluster *cluster)
{
        struct view *view = &cluster->view;

        if (!view->asking && !LIST_EMPTY(&view->looking))
                show(view);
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
        loop_want_turn(cluster->turn);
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
        forget(view);
        free(view->texts);
}

/* services.c - /v1/services. */
#include "report/services.h"

#include "web/api/outcome.h"
#include "web/api/routes.h"

static void on_view(const struct cluster_view *view, void *context)
{
        if (view->services)
                server_json(context, 200, services_json(view->services));
        else
                outcome_answer(context, view->last);
}

void services_answer(struct server_request *request)
{
        outcome_look(request, VIEW_SERVICES, on_view);
}

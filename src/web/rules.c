/* rules.c - /v1/rules. */
#include "report/rules.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "web/cluster.h"
#include "web/outcome.h"
#include "web/routes.h"

struct asker {
        struct server_request *request;
        struct cluster_call *call;
};

/* A node that rejects the question is too old for its cluster to have rules. */
static void on_answer(const struct dlock_answer *answer, void *context)
{
        _cleanup_free_ struct asker *asker = context;
        struct json_object *object;

        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_REJECTED) {
                outcome_answer(asker->request, answer);
                return;
        }
        object = json_object_new_object();
        json_object_object_add(object, "rules", rules_json(answer->data));
        server_json(asker->request, 200, object);
}

static void on_gone(_unused_ struct server_request *request, void *context)
{
        struct asker *asker = context;

        (void)cluster_forget(asker->call);
        free(asker);
}

void rules_answer(struct server_request *request)
{
        const struct dlock_request question = { .operation = DLOCK_OP_RULES };
        struct asker *asker = alloc_zeroed(1, sizeof(*asker));
        int r;

        asker->request = request;
        request->gone = on_gone;
        request->context = asker;
        r = cluster_ask(request->cluster, NULL, &question, on_answer, asker, &asker->call);
        if (r == 0)
                return;
        outcome_failed(request, r);
        free(asker);
}

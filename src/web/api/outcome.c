#include "web/api/outcome.h"

#include <errno.h>
#include <string.h>

#include "base/cleanup.h"

void outcome_answer_later(struct server_request *request, const char *kind, const char *detail)
{
        server_set_header(request, "Retry-After", "1");
        server_problem(request, 503, kind, detail);
}

void outcome_answer(struct server_request *request, const struct dlock_answer *answer)
{
        switch (answer->outcome) {
        case DLOCK_UNREACHABLE:
                outcome_answer_later(request, "unreachable", answer->reason);
                return;
        case DLOCK_REJECTED:
                server_problem(request, 403, "refused", answer->reason);
                return;
        case DLOCK_UNKNOWN:
        case DLOCK_YES:
        case DLOCK_NO:
        case DLOCK_REENTERED:
                break;
        }
        outcome_answer_later(request, "unknown", answer->reason);
}

void outcome_failed(struct server_request *request, int error)
{
        if (error == -EAGAIN)
                outcome_answer_later(request, "busy", "Too many requests wait for the cluster.");
        else if (error == -EINVAL)
                server_problem(request, 400, "bad-name", "The name of a lock has 1 to 255 bytes.");
        else
                server_problem(request, 500, "failed", strerror(-error));
}

static void on_gone(_unused_ struct server_request *request, void *context)
{
        (void)cluster_forget(context);
}

void outcome_ask(struct server_request *request, const struct dlock_request *question, cluster_handler handler)
{
        struct cluster_call *call;
        int r = cluster_ask(request->cluster, NULL, question, handler, request, &call);

        if (r < 0) {
                outcome_failed(request, r);
                return;
        }
        request->gone = on_gone;
        request->context = call;
}

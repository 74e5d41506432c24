#include "web/api/outcome.h"

#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "report/json.h"

void outcome_answer_later(struct server_request *request, const char *kind, const char *detail)
{
        outcome_refuse(request, 503, kind, DLOCK_CAUSE_NONE, detail);
}

void outcome_refuse(struct server_request *request, unsigned status, const char *kind, int cause, const char *detail)
{
        struct json_object *fields = json_object_new_object();

        tool_json_cause(fields, cause);
        if (status == 503)
                server_set_header(request, "Retry-After", "1");
        server_problem_with(request, status, kind, detail, fields);
}

void outcome_answer(struct server_request *request, const struct dlock_answer *answer)
{
        if (answer->outcome == DLOCK_UNREACHABLE)
                outcome_answer_later(request, "unreachable", answer->reason);
        else if (answer->outcome == DLOCK_REJECTED && answer->cause == DLOCK_CAUSE_RECOVERING)
                outcome_refuse(request, 503, "busy", answer->cause, answer->reason);
        else if (answer->outcome == DLOCK_REJECTED)
                outcome_refuse(request, 403, "refused", answer->cause, answer->reason);
        else
                outcome_answer_later(request, "unknown", answer->reason);
}

void outcome_failed(struct server_request *request, int error)
{
        if (error == -EAGAIN)
                server_refuse_busy(request, "Too many requests wait for the cluster.");
        else if (error == -EINVAL)
                server_problem(request, 400, "bad-name", "The name of a lock has 1 to 255 bytes.");
        else
                server_problem(request, 500, "failed", strerror(-error));
}

bool outcome_submit(struct server_request *request, const struct dlock_request *question, cluster_handler handler,
                    void *context, struct cluster_call **ret_call)
{
        const int r = cluster_ask(request->cluster, NULL, question, handler, context, ret_call);

        if (r < 0)
                outcome_failed(request, r);
        return r >= 0;
}

static void on_gone(_unused_ struct server_request *request, void *context)
{
        (void)cluster_forget(context);
}

void outcome_ask(struct server_request *request, const struct dlock_request *question, cluster_handler handler)
{
        struct cluster_call *call;

        if (!outcome_submit(request, question, handler, request, &call))
                return;
        request->gone = on_gone;
        request->context = call;
}

static void on_look_gone(_unused_ struct server_request *request, void *context)
{
        cluster_forget_look(context);
}

void outcome_look(struct server_request *request, enum view_kind kind, cluster_view_handler handler)
{
        struct cluster_look *look;
        int r = cluster_look(request->cluster, kind, handler, request, &look);

        if (r < 0) {
                outcome_failed(request, r);
                return;
        }
        request->gone = on_look_gone;
        request->context = look;
}

/* here.c - /here/NAME tells a load balancer whether this host runs the service NAME, or holds the lock NAME. The status
 * is 200 if it does, and otherwise 503 with a reason.
 *
 * The answer takes two callbacks. on_node_status finds the name of this host, and asks for the holders of the lock.
 * on_holders then searches them for this host. Each why_not function returns the reason for a 503, or NULL. */
#include <string.h>

#include "base/alloc.h"
#include "base/parse.h"
#include "report/json.h"
#include "report/members.h"
#include "report/services.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"
#include "web/cluster/cluster.h"
#include "web/limits.h"

#define TIMEOUT_MS 3000
#define UNKNOWN "the state is unknown, because the node has not heard from the leader of a majority"

struct question {
        struct server_request *request;
        struct cluster_call *call;
        char host[LIMIT_HOST_BYTES + 1]; /* this host, as rows name it */
};

/* No reason means "here". Other hosts may read this answer, so it does not name the holder. */
static void send_answer(struct question *question, const char *reason)
{
        server_json(question->request, reason ? 503 : 200,
                    JSON_OBJECT(JSON_BOOL("here", !reason), { "reason", tool_json_text(reason) }));
        free(question);
}

/* If the holder is the hold unit of a service, the service must also run. The text leaves out state.reason, which may
 * have the output of the service's check, because other hosts can read the answer. */
static const char *why_not_running(const struct dlock_answer *answer, size_t row)
{
        struct service_state state;

        if (!services_looks_like_hold(&answer->rows[row]))
                return NULL;
        services_state_of(answer, row, &state);
        if (service_phase_serves(state.phase))
                return NULL;
        return state.phase == SERVICE_UNKNOWN ? UNKNOWN : phrase("the service is %s", service_phase_name(state.phase));
}

static const char *why_not_here(const struct dlock_answer *answer, const char *host)
{
        if (answer->outcome == DLOCK_NO)
                return services_is_stale(answer) ? UNKNOWN : "nobody holds the lock";
        if (answer->outcome != DLOCK_YES)
                return answer->reason;
        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_row *row = &answer->rows[i];

                if (!*host || strcmp(row->host, host) != 0 || row->broken)
                        continue;
                /* A node that is cut off from the leader would show this hold for ever. So it is not believed after a
                 * silence as long as the lease. */
                if (answer->leader_age_ms < 0 || answer->leader_age_ms >= (row->ttl_ms ? row->ttl_ms : WEB_TTL_MS))
                        return UNKNOWN;
                return why_not_running(answer, i);
        }
        return services_is_stale(answer) ? UNKNOWN : "another host holds the lock, or gets it next";
}

static void query_lock(struct question *question, const char *lock, cluster_handler handler)
{
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = TIMEOUT_MS };

        if (!outcome_submit(question->request, &request, handler, question, &question->call))
                free(question);
}

/* NAME is first taken for a service, so "my-app" asks for the lock my/app. If that is free, NAME itself is tried. */
static void on_holders(const struct dlock_answer *answer, void *context)
{
        struct question *question = context;
        PHRASE_SCOPE;

        if (answer->outcome == DLOCK_NO && strcmp(answer->lock, question->request->name) != 0)
                query_lock(question, question->request->name, on_holders);
        else
                send_answer(question, why_not_here(answer, question->host));
}

static void on_client_left(_unused_ struct server_request *request, void *context)
{
        struct question *question = context;

        (void)cluster_forget(question->call);
        free(question);
}

/* A hold normally has the host name of its holder. But if the node of this host is a "guest", which is not trusted, the
 * cluster accepts its requests only under the name of that node (SAFETY.md K4). */
static void on_node_status(const struct cluster_view *view, void *context)
{
        struct question *question = alloc_zeroed(1, sizeof(*question));
        struct server_request *request = context;
        const struct dlock_status *status = view->status->status;
        const struct member *node = status ? members_find(view->members, status->node) : NULL;
        PHRASE_SCOPE;
        const char *lock = services_lock_of(request->name);
        struct address server;

        question->request = request;
        request->gone = on_client_left;
        request->context = question;
        if (!status) {
                send_answer(question, view->status->reason);
                return;
        }
        if (node && node->link.guest && address_parse(view->status->server, 0, &server) && address_is_local(&server))
                (void)snprintf(question->host, sizeof(question->host), "%s", status->node);
        else
                (void)gethostname(question->host, sizeof(question->host) - 1);
        query_lock(question, lock ? lock : request->name, on_holders);
}

void here_answer(struct server_request *request)
{
        outcome_look(request, VIEW_NODES, on_node_status);
}

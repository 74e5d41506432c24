/* here.c - /here/NAME tells a load balancer whether this host runs the service NAME, or holds the lock NAME. The status
 * is 200 if it does, and otherwise 503 with a reason.
 *
 * A "service" runs on the host that holds its lock. For /here/my-app, the node is asked up to three times:
 *
 *     on_node_status    finds the name under which this host holds locks
 *     on_service_lock   gets the holders of my/app, which is the lock of the service my-app
 *     on_plain_lock     gets those of the lock my-app, if my/app is free
 *
 * Other hosts may read the answer. So it never names the holder, or shows the output of the service's check. */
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
#define REASON_UNKNOWN "the state is unknown, because the node has not heard from the leader of a majority"

/* One HTTP request. It is freed with its answer, or when its client leaves. */
struct question {
        struct server_request *request;
        struct cluster_call *call;       /* the open request to the node */
        char host[LIMIT_HOST_BYTES + 1]; /* the name of this host, or "" if that is unknown */
};

/* --- The verdict. An answer has one row for each holder. Each why_not_ function returns a reason, or NULL. --- */

/* A hold is "broken" if an operator is taking it away. */
static bool is_held_by_host(const struct dlock_row *row, const char *host)
{
        return host[0] != '\0' && strcmp(row->host, host) == 0 && !row->broken;
}

/* A node that is cut off from the leader would show a hold for ever. So after a silence of 30 s, it is not believed
 * about a hold whose time to live is 30 s. */
static bool may_have_expired(const struct dlock_answer *answer, const struct dlock_row *row)
{
        const bool knows_no_leader = answer->leader_age_ms < 0;
        const uint32_t ttl_ms = row->ttl_ms != 0 ? row->ttl_ms : WEB_TTL_MS;

        return knows_no_leader || answer->leader_age_ms >= ttl_ms;
}

/* This host has the hold in this row. If it is that of a service, the service must also run. */
static const char *why_not_serving(const struct dlock_answer *answer, size_t row)
{
        struct service_state state;

        if (may_have_expired(answer, &answer->rows[row]))
                return REASON_UNKNOWN;
        if (!services_looks_like_hold(&answer->rows[row]))
                return NULL;

        services_state_of(answer, row, &state);
        if (service_phase_serves(state.phase))
                return NULL;
        if (state.phase == SERVICE_UNKNOWN)
                return REASON_UNKNOWN;
        return phrase("the service is %s", service_phase_name(state.phase));
}

static const char *why_not_here(const struct dlock_answer *answer, const char *host)
{
        const bool is_held = answer->outcome == DLOCK_YES;
        const bool is_free = answer->outcome == DLOCK_NO;

        if (!is_held && !is_free)
                return answer->reason;

        if (is_held)
                for (size_t i = 0; i < answer->count; i++)
                        if (is_held_by_host(&answer->rows[i], host))
                                return why_not_serving(answer, i);

        if (services_is_stale(answer))
                return REASON_UNKNOWN;
        return is_free ? "nobody holds the lock" : "another host holds the lock, or gets it next";
}

/* --- the steps, from the last to the first --- */

static void answer_and_free(struct question *question, const char *why_not)
{
        const bool is_here = why_not == NULL;
        struct json_object *body = JSON_OBJECT(JSON_BOOL("here", is_here), { "reason", tool_json_text(why_not) });

        server_json(question->request, is_here ? 200 : 503, body);
        free(question);
}

static void judge_and_free(struct question *question, const struct dlock_answer *holders)
{
        PHRASE_SCOPE; /* frees the texts of phrase() at the return */

        answer_and_free(question, why_not_here(holders, question->host));
}

static void ask_for_holders(struct question *question, const char *lock, cluster_handler handler)
{
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = TIMEOUT_MS };

        if (!outcome_submit(question->request, &request, handler, question, &question->call))
                free(question); /* the client has got an error */
}

static void on_plain_lock(const struct dlock_answer *answer, void *context)
{
        judge_and_free(context, answer);
}

static void on_service_lock(const struct dlock_answer *answer, void *context)
{
        struct question *question = context;
        const char *name = question->request->name;

        if (answer->outcome == DLOCK_NO && strcmp(answer->lock, name) != 0)
                ask_for_holders(question, name, on_plain_lock);
        else
                judge_and_free(question, answer);
}

static void on_client_left(_unused_ struct server_request *request, void *context)
{
        struct question *question = context;

        (void)cluster_forget(question->call);
        free(question);
}

/* A "guest" is a node that the cluster does not trust. The holds of its clients carry the name of that node instead of
 * their host name (SAFETY.md K4). */
static bool is_guest_on_this_host(const struct cluster_view *view, const char *node_name)
{
        const struct member *node = members_find(view->members, node_name);
        struct address server;

        if (!node || !node->link.guest)
                return false;
        return address_parse(view->status->server, 0, &server) && address_is_local(&server);
}

static void on_node_status(const struct cluster_view *view, void *context)
{
        PHRASE_SCOPE;
        struct server_request *request = context;
        const struct dlock_status *status = view->status->status; /* NULL if the node has not answered */
        struct question *question = alloc_zeroed(1, sizeof(*question));

        question->request = request;
        request->gone = on_client_left;
        request->context = question;
        if (!status) {
                answer_and_free(question, view->status->reason);
                return;
        }

        if (is_guest_on_this_host(view, status->node))
                (void)snprintf(question->host, sizeof(question->host), "%s", status->node);
        else
                (void)gethostname(question->host, sizeof(question->host) - 1);

        const char *service_lock = services_lock_of(request->name); /* NULL if no service can have this name */
        if (service_lock)
                ask_for_holders(question, service_lock, on_service_lock);
        else
                ask_for_holders(question, request->name, on_plain_lock);
}

void here_answer(struct server_request *request)
{
        outcome_look(request, VIEW_NODES, on_node_status);
}

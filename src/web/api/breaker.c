/* breaker.c - GET /v1/breaker?index=N tells who took a lock from its holder.
 *
 * The event "broken" names only the holder, and the entry of the log. The history has the operator. */
#include "format/client_id.h"
#include "format/requester.h"
#include "report/json.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"
#include "web/http/body.h"

struct query {
        uint64_t index;
};

/* If the query is invalid, this answers the request and returns false. */
static bool read_query(struct server_request *request, struct query *ret_query)
{
        static const struct value fields[] = {
                { "index", VALUE_NUMBER, VALUE_IN(struct query, index), .min = 1, .max = INT64_MAX },
                { 0 },
        };

        *ret_query = (struct query){ 0 };
        if (!query_read(request, fields, ret_query))
                return false;
        if (ret_query->index == 0)
                server_problem(request, 400, "bad-query", "index is missing: expected that of an event.");
        return ret_query->index != 0;
}

/* The caller owns the result. */
static struct json_object *describe_breaker(const struct dlock_event *event, const struct requester *breaker)
{
        struct json_object *object = JSON_OBJECT(JSON_TEXT("owner", event->client));

        JSON_ADD(object,
                 JSON_BOOL("owner_generated", event->client[0] == '\0' || client_id_is_generated(event->client)),
                 { "by", tool_json_user(breaker->user, breaker->host) }, JSON_TEXT("host", breaker->host),
                 JSON_TEXT("reason", breaker->note));
        return object;
}

static void on_history(const struct dlock_answer *answer, void *context)
{
        struct server_request *request = context;
        struct requester breaker;
        struct query query;

        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO) {
                outcome_answer(request, answer);
                return;
        }

        (void)read_query(request, &query); /* breaker_answer() has checked it */
        const struct dlock_event *event = answer->count > 0 ? answer->events : NULL;
        if (event && event->index == query.index && requester_find_operator(event->kind, event->detail, &breaker))
                server_json(request, 200, describe_breaker(event, &breaker));
        else
                server_problem(request, 404, "not-found", "The history has no break or evict with this index.");
}

void breaker_answer(struct server_request *request)
{
        struct query query;

        if (!read_query(request, &query))
                return;

        const struct dlock_request question = {
                .operation = DLOCK_OP_HISTORY,
                .after_index = query.index - 1,
                .limit = 1,
        };
        outcome_ask(request, &question, on_history);
}

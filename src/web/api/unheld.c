/* unheld.c - GET /v1/unheld lists the locks that nobody holds, but that are in their lock-delay or have waiters.
 *
 * /v1/locks has a row for each holder, so it lacks them. A "reading" is one such request. It is freed after its answer,
 * or when its client leaves. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "format/line.h"
#include "format/rule.h"
#include "report/json.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"
#include "web/api/search.h"
#include "web/http/body.h"

#define LIMIT_DEFAULT 100
/* Each page covers thousands of locks. */
#define PAGES_MAX 20

struct query {
        const char *search; /* belongs to the request */
        bool only_waiting;
        bool wants_internal; /* also dlock's own locks, and the keys of dlock-redis */
        uint64_t limit;
};

struct reading {
        struct server_request *request;
        struct query query;
        struct cluster_call *call;
        unsigned page_count;
        struct json_object *locks; /* the first ones that match */
        uint64_t count;            /* of all that match */
};

/* If the query is invalid, this answers the request and returns false. */
static bool read_query(struct server_request *request, struct query *ret_query)
{
        static const struct value fields[] = {
                { "search", VALUE_POINTER, VALUE_IN(struct query, search) },
                { "waiting", VALUE_FLAG, VALUE_IN(struct query, only_waiting), .expected = "1 or 0" },
                { "internal", VALUE_FLAG, VALUE_IN(struct query, wants_internal), .expected = "1 or 0" },
                { "limit", VALUE_NUMBER, VALUE_IN(struct query, limit), .min = 1, .max = DLOCK_PAGE_MAX },
                { 0 },
        };

        *ret_query = (struct query){ .search = "", .wants_internal = true, .limit = LIMIT_DEFAULT };
        return query_read(request, fields, ret_query);
}

static void reading_free(struct reading *reading)
{
        (void)json_object_put(reading->locks);
        free(reading);
}

static void on_client_left(_unused_ struct server_request *request, void *context)
{
        struct reading *reading = context;

        (void)cluster_forget(reading->call);
        reading_free(reading);
}

static void answer_and_free(struct reading *reading, bool is_complete)
{
        server_json(reading->request, 200,
                    JSON_OBJECT({ "locks", json_object_get(reading->locks) }, JSON_NUMBER("count", reading->count),
                                JSON_BOOL("incomplete", !is_complete)));
        reading_free(reading);
}

static void take_lock(struct reading *reading, const char *name, uint64_t free_in_ms, uint64_t waiter_count)
{
        const struct query *query = &reading->query;

        if (!query->wants_internal && (rule_is_reserved(name) || rule_is_redis_key(name)))
                return;
        if ((query->only_waiting && waiter_count == 0) || !search_text(name, query->search))
                return;

        if (reading->count++ < query->limit)
                (void)json_object_array_add(reading->locks,
                                            JSON_OBJECT(JSON_STRING("lock", name), JSON_TOKEN("free_in_ms", free_in_ms),
                                                        JSON_NUMBER("waiting", waiter_count)));
}

/* Sets ret_next to the name behind which the next page begins, or to "" after the last page. */
static void take_page(struct reading *reading, const char *text, char ret_next[DLOCK_NAME_MAX + 1])
{
        struct line line;

        ret_next[0] = '\0';
        while (line_next(&text, '\t', &line)) {
                char kind[8], name[DLOCK_NAME_MAX + 1];

                line_read_text(&line, kind, sizeof(kind));
                line_read_text(&line, name, sizeof(name));
                if (strcmp(kind, "next") == 0) {
                        (void)strcpy(ret_next, name);
                        return;
                }

                const uint64_t free_in_ms = line_read_number(&line);
                const uint64_t waiter_count = line_read_number(&line);
                if (!line.bad)
                        take_lock(reading, name, free_in_ms, waiter_count);
        }
}

static void ask_for_page(struct reading *reading, const char *after);

static void on_page(const struct dlock_answer *answer, void *context)
{
        struct reading *reading = context;
        char next[DLOCK_NAME_MAX + 1];

        if (answer->outcome != DLOCK_YES) {
                outcome_answer(reading->request, answer);
                reading_free(reading);
                return;
        }

        take_page(reading, answer->data, next);
        if (next[0] == '\0' || ++reading->page_count == PAGES_MAX)
                answer_and_free(reading, /* is_complete= */ next[0] == '\0');
        else
                ask_for_page(reading, next);
}

static void ask_for_page(struct reading *reading, const char *after)
{
        const struct dlock_request question = { .operation = DLOCK_OP_UNHELD, .after = after };

        if (!outcome_submit(reading->request, &question, on_page, reading, &reading->call))
                reading_free(reading);
}

void unheld_list(struct server_request *request)
{
        struct query query;

        if (!read_query(request, &query))
                return;

        struct reading *reading = alloc_zeroed(1, sizeof(*reading));

        *reading = (struct reading){ .request = request, .query = query, .locks = json_object_new_array() };
        request->gone = on_client_left;
        request->context = reading;
        ask_for_page(reading, "");
}

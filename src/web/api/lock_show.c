/* lock_show.c - GET /v1/locks/NAME shows one lock, with its holders and its waiters.
 *
 * A "showing" is one such request. It asks the cluster for the holders, and then for the waiters. That can take
 * megabytes, so only WEB_SHOWN_MAX showings ask at a time, and the others are queued.
 * With ?queue=0 it asks only for the holders, which is all that a program needs to follow a leader.
 * A browser cannot send the names "." and ".." in a path, so GET /v1/lock?name=NAME does the same.
 *
 * server_json() answers the client, and takes over the JSON object. outcome_answer() answers with the cluster's error.
 * The showing is freed after its answer, or when its client leaves. */
#include <json-c/json.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "report/lease_left.h"
#include "web/api/lock_row.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"
#include "web/http/body.h"
#include "web/limits.h"

struct showing {
        enum { SHOWING_QUEUED, SHOWING_ASKING } state;
        TAILQ_ENTRY(showing) link; /* while it is queued */
        struct server_request *request;
        const char *lock; /* belongs to the request */
        bool wants_queue;
        uint64_t holders_after, queue_after; /* where the two pages begin; 0: at the first */
        struct cluster_call *call;           /* the open request to the cluster */
        struct json_object *object;          /* the answer so far; NULL until the holders are known */
};

static TAILQ_HEAD(, showing) queued = TAILQ_HEAD_INITIALIZER(queued);
static size_t asking_count;

static void begin_next_showing(void);

static void free_and_begin_next(struct showing *showing)
{
        if (showing->state == SHOWING_ASKING)
                asking_count--;
        else
                TAILQ_REMOVE(&queued, showing, link);
        (void)json_object_put(showing->object);
        free(showing);
        begin_next_showing();
}

static void on_client_left(_unused_ struct server_request *request, void *context)
{
        struct showing *showing = context;

        (void)cluster_forget(showing->call);
        free_and_begin_next(showing);
}

/* --- the answer --- */

static struct json_object *list_holders(const struct dlock_answer *answer)
{
        struct json_object *holders = json_object_new_array();

        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_row *row = &answer->rows[i];
                struct json_object *holder = tool_json_hold(json_object_new_object(), row);

                (void)json_object_array_add(holders, lock_row_explain(holder, row));
        }

        return holders;
}

static struct json_object *list_waiters(const struct dlock_answer *answer)
{
        struct json_object *waiters = json_object_new_array();

        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_row *row = &answer->rows[i];

                (void)json_object_array_add(waiters, lock_row_explain(tool_json_waiter(row), row));
        }

        return waiters;
}

static struct json_object *describe_lock(const char *lock, const struct dlock_answer *answer)
{
        const bool is_held = answer->count > 0;
        struct json_object *object = JSON_OBJECT(JSON_STRING("lock", lock), JSON_BOOL("held", is_held));

        JSON_ADD(object, { "slots", tool_json_slots(is_held, answer->slots) });
        JSON_ADD(object, JSON_TOKEN("free_in_ms", answer->free_in_ms));
        JSON_ADD(object, { "holders", list_holders(answer) }, JSON_BOOL("more_holders", answer->more));
        JSON_ADD(object, JSON_NUMBER("index", answer->index), JSON_AGE("leader_age_ms", answer->leader_age_ms));
        return object;
}

/* --- asking the cluster --- */

/* A no just means that there are no holders, or no waiters. */
static bool has_failed(const struct dlock_answer *answer)
{
        return answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO;
}

static void on_waiters(const struct dlock_answer *answer, void *context)
{
        struct showing *showing = context;

        if (has_failed(answer)) {
                outcome_answer(showing->request, answer);
        } else {
                JSON_ADD(showing->object, { "queue", list_waiters(answer) }, JSON_BOOL("more_waiters", answer->more));
                server_json(showing->request, 200, TAKE_POINTER(showing->object));
        }

        free_and_begin_next(showing);
}

static struct dlock_request make_question(const struct showing *showing, enum dlock_operation operation)
{
        return (struct dlock_request){
                .operation = operation,
                .lock = showing->lock,
                .after_token = operation == DLOCK_OP_QUEUE ? showing->queue_after : showing->holders_after,
                .timeout_ms = WEB_SHOW_MS,
        };
}

/* If the question cannot be sent, outcome_submit() answers the client. */
static void ask(struct showing *showing, struct dlock_request question, cluster_handler handler)
{
        if (!outcome_submit(showing->request, &question, handler, showing, &showing->call))
                free_and_begin_next(showing);
}

/* Without this answer, the first one still has all but the ends of the leases. */
static void on_holders_with_leases(const struct dlock_answer *answer, void *context)
{
        struct showing *showing = context;

        if (!has_failed(answer)) {
                (void)json_object_put(showing->object);
                showing->object = describe_lock(showing->lock, answer);
        }
        ask(showing, make_question(showing, DLOCK_OP_QUEUE), on_waiters);
}

/* Queued requests fail too, because they would get the same answer later. */
static void fail_queued_showings(const struct dlock_answer *answer)
{
        struct showing *showing;

        while ((showing = TAILQ_FIRST(&queued))) {
                TAILQ_REMOVE(&queued, showing, link);
                outcome_answer(showing->request, answer);
                free(showing);
        }
}

static void on_holders(const struct dlock_answer *answer, void *context)
{
        struct showing *showing = context;

        if (has_failed(answer)) {
                outcome_answer(showing->request, answer);
                fail_queued_showings(answer);
                free_and_begin_next(showing);
                return;
        }
        showing->object = describe_lock(showing->lock, answer);
        if (showing->wants_queue && lease_left_is_worth_asking(answer)) {
                ask(showing, lease_left_request(make_question(showing, DLOCK_OP_SHOW)), on_holders_with_leases);
                return;
        }
        if (showing->wants_queue) {
                ask(showing, make_question(showing, DLOCK_OP_QUEUE), on_waiters);
                return;
        }
        json_object_object_add(showing->object, "queue", json_object_new_array());
        server_json(showing->request, 200, TAKE_POINTER(showing->object));
        free_and_begin_next(showing);
}

static void begin_next_showing(void)
{
        struct showing *next = TAILQ_FIRST(&queued);

        if (!next || asking_count == WEB_SHOWN_MAX)
                return;
        TAILQ_REMOVE(&queued, next, link);
        next->state = SHOWING_ASKING;
        asking_count++;
        ask(next, make_question(next, DLOCK_OP_SHOW), on_holders);
}

static void show_lock(struct server_request *request, const char *lock)
{
        static const struct value fields[] = {
                { "queue", VALUE_FLAG, VALUE_IN(struct showing, wants_queue), .expected = "1 or 0" },
                { "holders_after", VALUE_NUMBER, VALUE_IN(struct showing, holders_after), .max = INT64_MAX },
                { "queue_after", VALUE_NUMBER, VALUE_IN(struct showing, queue_after), .max = INT64_MAX },
                { 0 },
        };
        struct showing *showing = alloc_zeroed(1, sizeof(*showing));

        showing->wants_queue = true; /* the default */
        if (!query_read(request, fields, showing)) {
                free(showing); /* query_read() has answered */
                return;
        }

        showing->state = SHOWING_QUEUED;
        showing->request = request;
        showing->lock = lock;
        request->gone = on_client_left;
        request->context = showing;
        TAILQ_INSERT_TAIL(&queued, showing, link);
        begin_next_showing();
}

void locks_show(struct server_request *request)
{
        show_lock(request, request->name);
}

void locks_show_named_in_query(struct server_request *request)
{
        const char *name = server_query(request, "name");

        if (name && name[0] != '\0')
                show_lock(request, name);
        else
                server_problem(request, 400, "bad-name", "name is missing: expected the name of a lock.");
}

#include "lock/repeat.h"

#include <string.h>

/* A PREEMPT may have become a WAIT, and a RELEASE a LEAVE. */
static bool has_same_kind(const struct lock_result_view *result, const struct lock_request *request)
{
        if (request->kind == LOCK_CHANGE_CANCEL)
                return result->kind != LOCK_CHANGE_CLIENT;
        if (result->kind == LOCK_CHANGE_WAIT)
                return request->kind == LOCK_CHANGE_PREEMPT;
        if (result->kind == LOCK_CHANGE_LEAVE)
                return request->kind == LOCK_CHANGE_RELEASE;
        return request->kind == result->kind;
}

static bool is_result_of(const struct lock_result_view *result, const struct lock_request *request)
{
        if (result->seq != request->seq || !has_same_kind(result, request))
                return false;
        if (lock_change_names_hold(request->kind) && result->token != request->token)
                return false;
        if (request->kind == LOCK_CHANGE_CLOSE && result->token != request->session)
                return false;
        return result->name_size == request->name.size &&
               memcmp(result->name, request->name.text, request->name.size) == 0 &&
               (request->kind == LOCK_CHANGE_CLIENT || client_id_equal(&result->client, &request->client));
}

/* A5: the entry that cancels the request also removes its waiter, or frees the locks that it gets meanwhile. */
static void cancel_wait(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, uint64_t id, struct lock_decision *decision)
{
        struct lock_waiter_view waiter;

        if (!lock_table_find_waiter(table, id, &waiter))
                lock_accept(request, LOCK_CHANGE_CANCEL, 0, decision);
        else if (lock_flight_is_ending(flight, table, waiter.session))
                decision->outcome = LOCK_LATER; /* T7 */
        else
                lock_accept(request, LOCK_CHANGE_CANCEL, id, decision);
}

static void repeat_answer(const struct lock_result_view *result, struct lock_decision *decision)
{
        decision->outcome = LOCK_REPEATED;
        decision->token = result->token;
        decision->index = result->index;
        decision->waits = result->kind == LOCK_CHANGE_WAIT;
        if (lock_change_wants(result->kind) || result->kind == LOCK_CHANGE_CLIENT || result->kind == LOCK_CHANGE_OPEN)
                decision->owner = result->client;
}

bool lock_repeat_decide(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_result_view result;
        bool is_known = lock_table_find_result(table, request->handle, &result);

        /* A later request of an unknown handle may be a retry whose result is forgotten. */
        if (is_known ? request->seq > result.seq : request->seq == 1)
                return false;
        if (!is_known || !is_result_of(&result, request))
                decision->outcome = LOCK_UNKNOWN;
        else if (request->kind == LOCK_CHANGE_CANCEL && result.kind == LOCK_CHANGE_WAIT && result.token == 0)
                cancel_wait(table, flight, request, result.index, decision);
        else
                repeat_answer(&result, decision);
        return true;
}

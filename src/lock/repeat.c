/* repeat.c - finds out whether a request is a copy of an earlier one, by comparing it with the stored result of that
 * one. repeat.h explains why, and what a "handle" is. */
#include "lock/repeat.h"

#include <string.h>

/* True if a request of this kind can have produced the result. The kinds need not be equal: the leader turns a PREEMPT
 * that must wait into a WAIT, and the RELEASE of a waiter into a LEAVE.
 *
 * A CANCEL has the id of the request that it cancels, so the stored result is that of the other request, and may have
 * any kind. The exception is CLIENT. That request only asks for a new client id, and cannot be cancelled. */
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

/* True if the stored result belongs to this very request. Besides the sequence number, the kind, the token or session,
 * the lock and the client must agree. */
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

/* Decides the CANCEL of a request that was put into the queue of a lock. The parameter "id" is the id of the request's
 * waiter. If that waiter still exists, the CANCEL's entry names it, and applying the entry removes the waiter. The
 * waiter may get its locks just before the entry is applied. Applying the entry then frees those locks instead
 * (SAFETY.md A5). */
static void cancel_wait(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, uint64_t id, struct lock_decision *decision)
{
        struct lock_waiter_view waiter;

        if (!lock_table_find_waiter(table, id, &waiter))
                lock_accept(request, LOCK_CHANGE_CANCEL, 0, decision);
        else if (lock_flight_is_ending(flight, table, waiter.session))
                decision->outcome = LOCK_LATER; /* wait until the session has ended completely (SAFETY.md T7) */
        else
                lock_accept(request, LOCK_CHANGE_CANCEL, id, decision);
}

/* Gives the decision the same answer that the request got the first time. */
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

        /* A request is new if its sequence number is above the last one that the table has for its handle. If the table
         * does not know the handle, only number 1 is surely new. A higher number may be a retry whose result the table
         * has forgotten. */
        if (is_known ? request->seq > result.seq : request->seq == 1)
                return false;
        /* The second branch is for the CANCEL of a request that was queued and has not got its lock. In the result of
         * such a request, result.token is still 0, and result.index is the id of the waiter. */
        if (!is_known || !is_result_of(&result, request))
                decision->outcome = LOCK_UNKNOWN;
        else if (request->kind == LOCK_CHANGE_CANCEL && result.kind == LOCK_CHANGE_WAIT && result.token == 0)
                cancel_wait(table, flight, request, result.index, decision);
        else
                repeat_answer(&result, decision);
        return true;
}

bool lock_repeat_only_settles(const struct lock_table *table, const struct lock_request *request)
{
        struct lock_result_view result;
        struct lock_waiter_view waiter;
        const bool is_copy = lock_table_find_result(table, request->handle, &result) && is_result_of(&result, request);

        if (request->kind != LOCK_CHANGE_CANCEL)
                return is_copy;
        return !is_copy || !lock_table_find_waiter(table, result.index, &waiter);
}

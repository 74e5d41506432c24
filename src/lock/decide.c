#include "lock/decide.h"

#include <assert.h>
#include <string.h>

#include "base/cleanup.h"
#include "lock/job_users.h"
#include "lock/quota.h"
#include "lock/record.h"
#include "lock/repeat.h"

/* Root of a member's host may act for everybody, and that of a guest's for the users of its host; over insecure TCP nobody can be told apart. */
static bool may_speak_for(const char *first_user, const struct principal *principal)
{
        bool may = principal_is_root(principal->text) || principal_is_remote(principal->text) || principal_is_remote(first_user);

        return strcmp(first_user, principal->text) == 0 || principal_is_same_user(first_user, principal->text) || (may && principal_reaches(principal->text, first_user));
}

/* F9: true if the request must be refused, because its client id belongs to another user. */
static bool client_is_foreign(const struct lock_table *table, const struct lock_request *request)
{
        struct lock_client_view view;

        if (!lock_table_find_client(table, &request->client, &view) || may_speak_for(view.principal, &request->principal))
                return false;
        /* An id that came over insecure TCP passes to the first local user who uses it, but to no user of a guest. */
        if (principal_is_remote(view.principal))
                return principal_is_guest(request->principal.text);
        /* F14: a transient id can change hands while a request is open. Its sender must still learn what became of it. */
        return !lock_table_is_transient(table, &request->client) || !lock_repeat_only_settles(table, request);
}

static void copy_owner(struct client_id *owner, const char *text)
{
        bool valid = client_id_set(owner, text, strlen(text));

        assert(valid);
}

static void refuse(enum lock_outcome outcome, const struct lock_view *view, struct lock_decision *decision)
{
        decision->outcome = outcome;
        if (!view)
                return;
        decision->token = view->token;
        copy_owner(&decision->owner, view->owner);
}

static void accept_if_there_is_room(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, enum lock_change_kind kind,
                                    uint64_t token, struct lock_decision *decision)
{
        uint64_t limit;

        lock_accept(request, kind, token, decision);
        limit = lock_quota_find_limit(table, flight, &decision->change, request->cluster_ms);
        if (limit == 0)
                return;
        decision->outcome = LOCK_FULL;
        decision->token = limit;
}

/* --- what an entry in flight may change --- */

/* T7: also what a session held that has ended. The leader frees it by entries of its own. */
static bool hold_may_change(const struct lock_table *table, const struct lock_flight *flight, const struct lock_view *hold)
{
        if (lock_flight_gives_up(flight, hold->token) || (hold->waiter != 0 && lock_flight_gives_up(flight, hold->waiter)))
                return true;
        return lock_flight_is_ending(flight, table, hold->session);
}

/* So many holders of a lock are looked at to find one that keeps it. */
#define HOLDERS_LOOKED_AT 32

static bool find_remaining(const struct lock_table *table, const struct lock_flight *flight, const struct lock_name *name, struct lock_view *ret_view)
{
        ret_view->token = 0;
        for (unsigned i = 0; i < HOLDERS_LOOKED_AT && lock_table_next_hold(table, name, ret_view->token, ret_view); i++)
                if (!hold_may_change(table, flight, ret_view))
                        return true;
        return false;
}

/* Some holder may go; or, if DELAYS, some of those whose loss begins a lock-delay. So does one of many, as far as is looked. The end of a session
 * names no locks. Every other entry that frees a lock names it. */
static bool some_may_go(const struct lock_table *table, const struct lock_flight *flight, const struct lock_name *name, bool delays)
{
        bool some_end = delays ? lock_flight_delays_some(flight) : lock_flight_ends_some(flight);
        struct lock_view view = { .token = 0 };

        if (!some_end && !lock_table_has_ended(table, delays))
                return false;
        if (lock_flight_moves(flight, name))
                return true;
        for (unsigned i = 0; lock_table_next_hold(table, name, view.token, &view); i++)
                if (i == HOLDERS_LOOKED_AT || ((!delays || view.delay_ms != 0) && hold_may_change(table, flight, &view)))
                        return true;
        return false;
}

/* --- sessions --- */

/* That of the request, if no entry in flight ends it. A lease is of the locks that it was asked for with, and takes no others. False: decided. */
static bool find_living(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_session_view *ret_session,
                        struct lock_decision *decision)
{
        bool found = lock_table_find_session(table, request->session, ret_session);
        bool may_change = !found ? lock_flight_makes(flight, request->session) :
                          lock_flight_ends(flight, request->session) ||
                          /* A lease ends with its last lock, or with its waiter. */
                          lock_flight_gives_up(flight, request->session) || lock_flight_gives_up(flight, ret_session->token);

        if (may_change)
                refuse(LOCK_LATER, NULL, decision);
        else if (!found || ret_session->ended || strcmp(ret_session->client, request->client.text) != 0 ||
                 (ret_session->lease && request->kind == LOCK_CHANGE_PREEMPT))
                refuse(LOCK_NO_SESSION, NULL, decision);
        else
                return true;
        return false;
}

static void decide_close(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_session_view session;

        if (find_living(table, flight, request, &session, decision))
                lock_accept(request, request->kind, 0, decision);
}

static void decide_renew(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_session_view session;

        if (!find_living(table, flight, request, &session, decision))
                return;
        if (session.broken) {
                refuse(LOCK_NO_SESSION, NULL, decision);     /* L2: it lives to its end, and no longer */
        } else if (session.fixed) {
                refuse(LOCK_OTHER_LEASE, NULL, decision);    /* X1 */
        } else if (request->ttl_ms != 0 && request->ttl_ms != session.ttl_ms) {
                refuse(LOCK_OTHER_TTL, NULL, decision);
                decision->token = session.ttl_ms;
        } else {
                refuse(LOCK_RENEWED, NULL, decision);
        }
}

/* --- who wants locks --- */

/* Whether a request can have a lock. If it asks for several locks, the highest of their values counts. */
enum standing {
        FREE,                                /* there is room, and nobody is before it */
        RESTING,                             /* there is room, but nobody gets it yet */
        UNSURE,                              /* an entry in flight decides */
        TAKEN,                               /* somebody has it, or is before it in the queue */
        ASKED,                               /* the very session has asked before, and may have it soon */
        OWN,                                 /* the very session has it */
        OWN_IN_PART,                         /* the very session has some of the locks, or did not get them together */
};

/* There is room for one more. */
static enum standing look_at_queue(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, const struct lock_name *name,
                                   size_t holders, struct lock_view *ret_view)
{
        struct lock_waiter_view first;
        struct lock_delay_view delay;

        if (request->cluster_ms < lock_table_quiet_until(table) || lock_table_find_delay(table, name, request->cluster_ms, &delay))
                return RESTING;
        /* H2: its turn has not come because of who holds the lock, or for want of another lock. */
        if (lock_table_find_next(table, name, request->cluster_ms, &first)) {
                if (lock_table_is_due(table, name, request->cluster_ms) || lock_flight_gives_up(flight, first.id) || lock_flight_ends(flight, first.session))
                        return UNSURE;
                ret_view->owner = NULL;
                return holders == 0 || find_remaining(table, flight, name, ret_view) ? TAKEN : UNSURE;
        }
        return lock_flight_joins(flight, name, request->slots) < slots_capacity(request->slots) - holders ? FREE : UNSURE;
}

static enum standing look_at(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, const struct lock_name *name,
                             struct lock_view *ret_view)
{
        size_t holders = 0;

        if (request->session != 0 && lock_flight_wants(flight, name, request->session))
                return ASKED;
        if (request->session != 0 && lock_table_find_of(table, name, NULL, request->session, ret_view) && !hold_may_change(table, flight, ret_view))
                return OWN;
        if (lock_table_find(table, name, ret_view)) {
                holders = ret_view->holders;
                if (request->slots == 0 || ret_view->slots != request->slots)
                        return find_remaining(table, flight, name, ret_view) ? TAKEN : UNSURE;
                if (holders == slots_capacity(request->slots))
                        return lock_flight_moves(flight, name) || some_may_go(table, flight, name, false) ? UNSURE : TAKEN;
        }
        return request->slots != 0 && some_may_go(table, flight, name, true) ? UNSURE : look_at_queue(table, flight, request, name, holders, ret_view);
}

static enum standing look_at_all(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_view *ret_view)
{
        enum standing standing = look_at(table, flight, request, &request->name, ret_view);
        struct names_view further = request->further;
        struct lock_name name;

        while (names_view_take(&further, &name)) {
                struct lock_view view;
                enum standing next = look_at(table, flight, request, &name, &view);
                bool in_part = (next == OWN) != (standing == OWN) || (next == OWN && view.token != ret_view->token);

                if (next > standing)
                        *ret_view = view;
                standing = in_part && MAX(next, standing) >= OWN ? OWN_IN_PART : MAX(next, standing);
        }
        return standing;
}

/* The period of the lock is used up, unless an entry in flight resets it. */
static void refuse_too_soon(const struct lock_table *table, const struct lock_flight *flight,
                            const struct lock_request *request, struct lock_decision *decision)
{
        const struct period_record *period = lock_table_get_period(table, &request->name);

        if (lock_flight_resets(flight, period->token)) {
                refuse(LOCK_LATER, NULL, decision);
                return;
        }
        decision->outcome = LOCK_TOO_SOON;
        decision->token = period->token;
        decision->owner = period->client;
}

/* L1: whoever it is that wants it, also who lost it. */
static void refuse_resting(const struct lock_table *table, const struct lock_request *request, struct lock_decision *decision)
{
        struct names_view further = request->further;
        struct lock_name name = request->name;
        struct lock_delay_view delay;

        refuse(LOCK_QUIET, NULL, decision);
        if (request->cluster_ms < lock_table_quiet_until(table))
                return;
        while (!lock_table_find_delay(table, &name, request->cluster_ms, &delay))
                if (!names_view_take(&further, &name))
                        return;
        decision->outcome = LOCK_DELAYED;
        decision->token = delay.token;
        decision->until_cluster_ms = delay.until_cluster_ms;
        copy_owner(&decision->owner, delay.client);
}

/* G1. True: decided. */
static bool is_forbidden(const struct lock_table *table, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_answer answer = lock_rules_judge(&table->rules, request);

        if (answer.outcome != LOCK_YES)
                decision->answer = answer;
        return answer.outcome != LOCK_YES;
}

static bool wants_job_of_root(const struct lock_table *table, const struct lock_request *request)
{
        const struct principal user = lock_request_user(request);

        return lock_job_is_reserved_for_root(table, &request->name, &user);
}

static void decide_preempt(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        enum standing standing;
        struct lock_session_view session;
        struct lock_view view;

        if (request->session != 0 && !find_living(table, flight, request, &session, decision))
                return;
        standing = look_at_all(table, flight, request, &view);
        if (request->asker.host && standing != OWN && is_forbidden(table, request, decision))
                return;
        if (standing == OWN_IN_PART)
                refuse(LOCK_HELD, &view, decision);  /* it cannot have all of them before it gives these back, also by waiting */
        else if (standing == OWN)
                refuse(view.slots == request->slots ? LOCK_REENTERED : LOCK_HELD, &view, decision);
        else if (standing == ASKED)
                refuse(LOCK_LATER, NULL, decision);
        else if (request->period_ms != 0 && wants_job_of_root(table, request))
                refuse(LOCK_FOREIGN_JOB, NULL, decision);    /* L33: the grant could use up the period */
        else if ((standing <= RESTING || request->wait) &&
                 lock_table_is_in_vain(table, &request->name, request->period_ms, request->cluster_ms))
                refuse_too_soon(table, flight, request, decision);
        else if (standing == FREE)
                accept_if_there_is_room(table, flight, request, LOCK_CHANGE_PREEMPT, 0, decision);
        else if (request->wait)
                /* Whether it has to wait is seen when the entry is applied. */
                accept_if_there_is_room(table, flight, request, LOCK_CHANGE_WAIT, 0, decision);
        else if (standing == UNSURE)
                refuse(LOCK_LATER, NULL, decision);
        else if (standing == TAKEN)
                refuse(LOCK_HELD, view.owner ? &view : NULL, decision);
        else
                refuse_resting(table, request, decision);
}

/* --- who has a lock, or waits for it --- */

/* Under the name of any of the locks that it waits for. */
static bool find_wait(const struct lock_table *table, const struct lock_request *request, struct lock_view *ret_view)
{
        const struct waiter_record *waiter = lock_table_get_waiter(table, request->token);
        const struct place *place;

        if (!waiter || !client_id_equal(&waiter->client->id, &request->client))
                return false;
        *ret_view = (struct lock_view){ .token = waiter->id, .session = waiter->session->id };
        for (unsigned i = 0; (place = lock_table_place(waiter, i)); i++)
                if (lock_name_equal(&place->queue->name, &request->name))
                        return true;
        return false;
}

/* A4: the hold that was meant, and no other. */
static bool find_meant(const struct lock_table *table, const struct lock_request *request, struct lock_view *ret_view)
{
        return lock_table_find_hold(table, &request->name, request->token, ret_view) &&
               (request->kind == LOCK_CHANGE_BREAK || strcmp(ret_view->owner, request->client.text) == 0);
}

/* The hold that a waiter got when its turn came. */
static bool find_waited(const struct lock_table *table, const struct lock_request *request, struct lock_view *ret_view)
{
        return lock_table_find_waited(table, &request->name, request->token, ret_view) && strcmp(ret_view->owner, request->client.text) == 0;
}

/* A client has a token only from a committed entry. But the leader may not have applied this entry yet, if another node was faster. */
static void refuse_unmeant(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;
        bool is_held = lock_table_find(table, &request->name, &view);

        if (lock_flight_makes(flight, request->token) || (is_held && !find_remaining(table, flight, &request->name, &view)))
                refuse(LOCK_LATER, NULL, decision);
        else
                refuse(LOCK_NOT_OWNER, is_held ? &view : NULL, decision);
}

/* X5: may this client change the fixed lease of another one? LOCK_NOT_OWNER: no rule covers the lock. An extension
 * changes all locks of the lease, so it needs the rule of each. */
static struct lock_answer judge_other(const struct lock_table *table, const struct lock_request *request)
{
        struct lock_answer answer = { .outcome = LOCK_NOT_OWNER };
        struct lock_request one = *request;
        const struct lock_record *lock;

        TAILQ_FOREACH(lock, &lock_table_get_session(table, request->token)->locks, in_session) {
                (void)lock_name_set(&one.name, lock->name, lock->name_size);
                if (request->kind == LOCK_CHANGE_RELEASE && !lock_name_equal(&one.name, &request->name))
                        continue;
                answer = lock_rules_judge(&table->rules, &one);
                if (answer.outcome == LOCK_YES && !lock_rules_find(&table->rules, lock->name, NULL))
                        answer.outcome = LOCK_NOT_OWNER;
                if (answer.outcome != LOCK_YES)
                        break;
        }
        return answer;
}

/* X5: a RELEASE or EXTEND that names no hold of its client. Only the holder can say how its run ended.
 * True: it names a fixed lease that this client may change. False: decided. */
static bool find_of_other(const struct lock_table *table, const struct lock_flight *flight,
                          const struct lock_request *request, struct lock_view *ret_view, struct lock_decision *decision)
{
        struct lock_answer answer = { .outcome = LOCK_NOT_OWNER };
        const struct lock_name *name = &request->name;

        if (request->asker.host && !request->if_waits && request->run == 0 &&
            lock_table_find_hold(table, name, request->token, ret_view) && ret_view->fixed)
                answer = judge_other(table, request);
        if (answer.outcome == LOCK_NOT_OWNER)
                refuse_unmeant(table, flight, request, decision);
        else if (hold_may_change(table, flight, ret_view))
                refuse(LOCK_LATER, NULL, decision);
        else if (answer.outcome != LOCK_YES)
                decision->answer = answer;
        else
                return true;
        return false;
}

static void decide_release_of_other(const struct lock_table *table, const struct lock_flight *flight,
                                    const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;

        if (!find_of_other(table, flight, request, &view, decision))
                return;
        lock_accept(request, LOCK_CHANGE_RELEASE, view.token, decision);
        decision->change.by_other = true;
}

/* Always possible: a full table must be able to empty itself. By the id of a waiter, also what that has got is given up. */
static void decide_release(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;
        bool is_hold = !request->if_waits && find_meant(table, request, &view);

        if (!is_hold && !find_wait(table, request, &view) && (request->if_waits || !find_waited(table, request, &view)))
                decide_release_of_other(table, flight, request, decision);
        else if (hold_may_change(table, flight, &view))
                refuse(LOCK_LATER, NULL, decision);
        else if (is_hold)
                lock_accept(request, LOCK_CHANGE_RELEASE, view.token, decision);
        else
                lock_accept(request, LOCK_CHANGE_LEAVE, request->token, decision);
}

/* The hold that was meant, if no entry in flight changes it. False: decided. */
static bool find_settled(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_view *ret_view,
                         struct lock_decision *decision)
{
        if (!find_meant(table, request, ret_view))
                refuse_unmeant(table, flight, request, decision);
        else if (hold_may_change(table, flight, ret_view))
                refuse(LOCK_LATER, NULL, decision);
        else
                return true;
        return false;
}

/* X2. Both ways to find the hold wait for an end that is in flight (X3). */
static void decide_extend(const struct lock_table *table, const struct lock_flight *flight,
                          const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;
        bool is_own = find_meant(table, request, &view);

        if (!(is_own ? find_settled : find_of_other)(table, flight, request, &view, decision))
                return;
        if (!view.fixed)
                refuse(LOCK_OTHER_LEASE, NULL, decision);
        else if (view.broken)
                refuse(LOCK_NO_SESSION, NULL, decision);
        else
                accept_if_there_is_room(table, flight, request, LOCK_CHANGE_EXTEND, view.token, decision);
}

static bool is_alone(const struct lock_table *table, const struct lock_view *lock)
{
        struct lock_session_view session;

        return !lock_table_find_session(table, lock->session, &session) || session.held == 1;
}

/* L2: of the hold that was meant, as an operator saw it. */
static void decide_break(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;

        if (!find_settled(table, flight, request, &view, decision))
                return;
        if (view.session != 0 && !request->now && (!view.lease || !is_alone(table, &view))) {
                refuse(LOCK_NOT_ALONE, &view, decision);
        } else {
                lock_accept(request, LOCK_CHANGE_BREAK, view.token, decision);
                /* At once, the whole lease ends: its holder is told by that. */
                decision->change.session = request->now && view.lease ? view.session : 0;
        }
}

static void decide_keep(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;

        if (!find_settled(table, flight, request, &view, decision))
                return;
        if (view.broken)
                refuse(LOCK_NO_SESSION, NULL, decision);     /* L2: it is free when it is over */
        else
                accept_if_there_is_room(table, flight, request, LOCK_CHANGE_KEEP, view.token, decision);    /* it can be asked for again and again */
}

/* A run counts for the user of its hold, for whom root may speak. */
static const struct principal *user_of(const struct lock_table *table, const struct lock_request *request)
{
        if (request->token == 0)
                return &request->principal;
        return &lock_table_get_hold(table, &request->name, request->token)->account->principal;
}

/* Beyond the limit, a run is not recorded. A key and a due time are refused, because only the record knows them. */
static void accept_begin(const struct lock_table *table, const struct lock_flight *flight,
                         const struct lock_request *request, struct lock_decision *decision)
{
        const struct principal *user = user_of(table, request);
        uint64_t limit = lock_quota_find_job_limit(table, request, user, 0);

        if (limit == 0 && lock_quota_find_job_limit(table, request, user, lock_flight_adds(flight, LOCK_LIMIT_PERIODS)) != 0) {
                refuse(LOCK_LATER, NULL, decision);
        } else if (limit != 0 && ((request->run & RUN_ONCE_FOR) || request->kind == LOCK_CHANGE_DUE)) {
                refuse(LOCK_FULL, NULL, decision);
                decision->token = limit;
        } else {
                struct lock_request begin = *request;

                /* L11: a client may ask for no record, but only for a run that has no other flag. */
                if (request->run != RUN_UNRECORDED)
                        begin.run = (uint16_t)((request->run & ~RUN_UNRECORDED) | (limit != 0 ? RUN_UNRECORDED : 0));
                accept_if_there_is_room(table, flight, &begin, request->kind, request->token, decision);
        }
}

/* L52: an entry in flight may use up the period, or free it. False: decided. */
static bool find_runner(const struct lock_table *table, const struct lock_flight *flight,
                        const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;

        if (!find_settled(table, flight, request, &view, decision))
                return false;
        if (view.broken)
                refuse(LOCK_NO_SESSION, NULL, decision);
        else if (lock_flight_moves(flight, &request->name) || some_may_go(table, flight, &request->name, false))
                refuse(LOCK_LATER, NULL, decision);
        else if (request->kind == LOCK_CHANGE_DUE && view.slots != 0)
                refuse(LOCK_NOT_OWNER, NULL, decision);
        else if (lock_job_is_reserved_for_root(table, &request->name, user_of(table, request)))
                refuse(LOCK_FOREIGN_JOB, NULL, decision);
        else
                return true;
        return false;
}

static void decide_begin(const struct lock_table *table, const struct lock_flight *flight,
                         const struct lock_request *request, struct lock_decision *decision)
{
        if (!find_runner(table, flight, request, decision))
                return;
        if (lock_job_may_begin(table, &request->fields, request->cluster_ms))
                accept_begin(table, flight, request, decision);
        else
                refuse_too_soon(table, flight, request, decision);
}

/* L7. The rules have judged the request for the hold. */
static void decide_due_run(const struct lock_table *table, const struct lock_flight *flight,
                           const struct lock_request *request, struct lock_decision *decision)
{
        enum due_verdict verdict;

        if (!find_runner(table, flight, request, decision))
                return;
        verdict = lock_job_judge(table, &request->fields, request->cluster_ms);
        if (verdict == DUE_SKIP)
                refuse_too_soon(table, flight, request, decision);
        else if (!lock_job_permits(table, &request->fields, user_of(table, request)))
                refuse(LOCK_FOREIGN_JOB, NULL, decision);
        else
                accept_begin(table, flight, request, decision);
        decision->change.verdict = verdict;
}

/* L9: a declaration, a removal, a pause, or a change of the hosts. */
static void decide_job(const struct lock_table *table, const struct lock_flight *flight,
                       const struct lock_request *request, struct lock_decision *decision)
{
        if (request->asker.host && is_forbidden(table, request, decision))
                return;
        if (lock_flight_moves(flight, &request->name))
                refuse(LOCK_LATER, NULL, decision);
        else if (!lock_job_permits(table, &request->fields, &request->principal))
                refuse(LOCK_FOREIGN_JOB, NULL, decision);
        else if (!lock_job_would_change(table, &request->fields))
                refuse(LOCK_NOT_OWNER, NULL, decision);
        else if (request->kind == LOCK_CHANGE_DUE)
                accept_begin(table, flight, request, decision);
        else
                accept_if_there_is_room(table, flight, request, request->kind, lock_table_get_period(table, &request->name)->token, decision);
}

static void decide_note_or_state(const struct lock_table *table, const struct lock_flight *flight,
                                 const struct lock_request *request, struct lock_decision *decision)
{
        struct lock_view view;

        if (find_settled(table, flight, request, &view, decision))
                accept_if_there_is_room(table, flight, request, request->kind, view.token, decision);
}

/* --- any request --- */

/* An entry in flight may answer it, or make its client somebody's. */
static bool asker_may_change(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request)
{
        return (request->kind != LOCK_RENEW && lock_flight_answers(flight, request->handle)) || lock_flight_names(flight, table, &request->client);
}

/* F6: what another node told a client already counts. Only these requests depend on it: the others are right before and after the entries in flight. */
static bool may_be_known(const struct lock_flight *flight, const struct lock_request *request)
{
        return (request->if_waits || (request->wait && request->session != 0)) && lock_flight_has(flight, request->committed);
}

static void decide(const struct lock_table *table, const struct lock_flight *flight, const struct lock_request *request, struct lock_decision *decision)
{
        switch ((int)request->kind) {
        case LOCK_CHANGE_CLIENT:
        case LOCK_CHANGE_CANCEL:
        case LOCK_CHANGE_OPEN:
                accept_if_there_is_room(table, flight, request, request->kind, 0, decision);
                return;
        case LOCK_CHANGE_PREEMPT:
                decide_preempt(table, flight, request, decision);
                return;
        case LOCK_CHANGE_RELEASE:
                decide_release(table, flight, request, decision);
                return;
        case LOCK_CHANGE_BREAK:
                decide_break(table, flight, request, decision);
                return;
        case LOCK_CHANGE_KEEP:
                decide_keep(table, flight, request, decision);
                return;
        case LOCK_CHANGE_BEGIN:
                decide_begin(table, flight, request, decision);
                return;
        case LOCK_CHANGE_DUE:
        case LOCK_CHANGE_REMOVE_JOB:
                if (request->token != 0)
                        decide_due_run(table, flight, request, decision);
                else
                        decide_job(table, flight, request, decision);
                return;
        case LOCK_CHANGE_NOTE:
        case LOCK_CHANGE_STATE:
                decide_note_or_state(table, flight, request, decision);
                return;
        case LOCK_CHANGE_EXTEND:
                decide_extend(table, flight, request, decision);
                return;
        case LOCK_CHANGE_CLOSE:
                decide_close(table, flight, request, decision);
                return;
        case LOCK_RENEW:
                decide_renew(table, flight, request, decision);
                return;
        }
        assert(false);
}

static bool is_closed(const struct lock_flight *flight, const struct lock_request *request)
{
        struct names_view further = request->further;
        struct lock_name name = request->name;

        do {
                if (lock_flight_is_closed(flight, &name))
                        return true;
        } while (names_view_take(&further, &name));
        return false;
}

static void close_all(struct lock_flight *flight, const struct lock_request *request)
{
        struct names_view further = request->further;
        struct lock_name name = request->name;

        do
                lock_flight_close(flight, &name);
        while (names_view_take(&further, &name));
}

void lock_decide(const struct lock_table *table, struct lock_flight *flight, const struct lock_request *request, struct lock_decision *ret_decision)
{
        *ret_decision = (struct lock_decision){ .outcome = LOCK_UNKNOWN };
        if (asker_may_change(table, flight, request) || may_be_known(flight, request))
                refuse(LOCK_LATER, NULL, ret_decision);
        else if (!request->inherits && client_is_foreign(table, request))
                refuse(LOCK_FOREIGN_CLIENT, NULL, ret_decision);
        else if (request->kind == LOCK_RENEW || !lock_repeat_decide(table, flight, request, ret_decision))
                decide(table, flight, request, ret_decision);
        if (ret_decision->outcome == LOCK_ACCEPTED && is_closed(flight, request))
                refuse(LOCK_LATER, NULL, ret_decision);
        if (ret_decision->outcome == LOCK_LATER)
                close_all(flight, request);
}

/* wait.c - who waits in the queue of a lock, from the node's word that it does to the answer.
 *
 * The wait is a record of the cluster, in a session or in a lease of its own, and hangs on no connection. So all there is to do here is to
 * keep the lease alive, to ask a node how it stands - which is answered when there is news, or after a while - and to say at the end
 * what becomes of it:
 *
 *   granted          the answer is yes, with the lease; or, when no lease was asked for, after the hold is made one that lasts
 *   out of patience, given up, in vain (once in a period)
 *                    the waiter is given up by its id, whatever has become of it by then: it has the lock neither way
 *
 * The request that the user made is on no list meanwhile; what is asked for it are requests of their own.
 *
 * A cluster that is away ends no wait. A request that got no answer is sent again under its request id. The time without a leader
 * does not count for the lease of a waiter (T4), so the waiter keeps its place. If the lease has expired all the same,
 * the request is sent as a new one. The caller is told of a grant only when the lease was renewed recently. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "libdlock/internal.h"

/* Patience of one question. */
#define ASK_MS 20000
/* From one question to the next, at the least. */
#define AGAIN_MS 500

enum wait_state {
        RESTING,                             /* it has no place in the queue, and the user's request is sent again at next_try */
        ASKING,
        RENEWING,                            /* granted, but the lease must be renewed first */
        LEAVING,
        KEEPING,
        ENDED,
};

struct waiting {
        TAILQ_ENTRY(waiting) link;
        struct dlock *dlock;
        struct request *asked;               /* what the user asked for; ENDED: it is answered */
        struct request *request;             /* in flight for it */
        struct dlock_hold *hold;             /* its own lease; NULL: it waits in a session of the user's */
        enum wait_state state;
        uint64_t waiter;
        uint64_t until;                      /* its patience; LEAVING and KEEPING: that of the request */
        uint64_t next_try;
        bool timed_out;
        bool in_vain;                        /* granted to somebody within the period that it wants it once in */
};

static void plan(const struct waiting *waiting, uint64_t at)
{
        waiting->dlock->wait_wake = MIN(waiting->dlock->wait_wake, at);
}

static void _printf_(2, 3) explain(const struct waiting *waiting, const char *format, ...)
{
        va_list values;

        va_start(values, format);
        (void)vsnprintf(waiting->asked->reason, sizeof(waiting->asked->reason), format, values);
        va_end(values);
}

void wait_explain(struct request *told, const char *reason)
{
        struct request *asked = told->waiting ? told->waiting->asked : told;

        (void)snprintf(asked->reason, sizeof(asked->reason), "%s", reason);
}

static struct waiting *forget(struct waiting *waiting)
{
        if (waiting->request)
                request_drop(waiting->dlock, waiting->request);
        dlock_hold_free(waiting->hold);
        TAILQ_REMOVE(&waiting->dlock->waits, waiting, link);
        free(waiting);
        return NULL;
}

static enum dlock_cause find_cause(const struct waiting *waiting)
{
        if (waiting->in_vain)
                return DLOCK_CAUSE_TOO_SOON;
        if (waiting->timed_out)
                return DLOCK_CAUSE_TIMED_OUT;
        return waiting->asked->given_up ? DLOCK_CAUSE_GIVEN_UP : DLOCK_CAUSE_ENDED;
}

static void end(struct waiting *waiting, enum dlock_outcome outcome)
{
        struct dlock_answer *answer = &waiting->asked->answer;

        if (outcome != DLOCK_YES) {
                answer->session = answer->deadline_ms = 0;
                answer->ttl_ms = 0;
        } else {
                explain(waiting, "%s", "");
        }
        if (outcome == DLOCK_NO) {
                answer->owner = NULL;
                answer->token = waiting->in_vain ? answer->token : 0;
                answer->cause = (int)find_cause(waiting);
        }
        answer->timed_out = waiting->timed_out;
        waiting->asked->waiter = waiting->waiter;
        request_answer(waiting->dlock, waiting->asked, outcome);
        /* Whoever ends it may be going through what is sent, of which its renewal is: the turn frees it. */
        waiting->asked = NULL;
        waiting->state = ENDED;
        plan(waiting, 0);
}

static bool goes_on(const struct dlock *dlock, const struct request *asked, uint64_t now)
{
        if (dlock->asks_once || servers_are_wrong(dlock))
                return false;
        return asked->wait_ms > 0 && !asked->given_up && now < asked->wait_until;
}

/* A lease that ends before its deadline was ended on purpose, such as by an operator. */
static bool may_have_expired(const struct waiting *waiting, uint64_t now)
{
        return waiting->hold && now >= dlock_hold_get_deadline(waiting->hold);
}

/* The library could not take a waiter out of the queue. If the waiter has a lease of its own, the library stops renewing
 * it, and the caller need not care. But a gateway gets the doubt and keeps trying, because its clients choose leases of
 * up to a day (ADD-ONS.md Z17). */
static bool is_left_to_its_lease(const struct waiting *waiting)
{
        return waiting->hold && !waiting->dlock->asks_once;
}

/* Ends a wait that certainly does not have the lock. In two cases the cluster has not refused it either: the lease of the
 * waiter has expired before the wait was over, or the lock was granted and could not be renewed in time. A gateway
 * must not call that a refusal, so that its client asks again. */
static void end_without_lock(struct waiting *waiting, uint64_t now)
{
        const bool has_expired = find_cause(waiting) == DLOCK_CAUSE_ENDED && may_have_expired(waiting, now);
        const bool was_granted = waiting->asked->answer.token != 0 && !waiting->in_vain;

        if (waiting->dlock->asks_once && (has_expired || was_granted)) {
                explain(waiting, "the lease of this request could not be renewed in time");
                waiting->asked->answer.owner = NULL;
                waiting->asked->answer.token = 0;
                end(waiting, DLOCK_UNKNOWN);
        } else {
                end(waiting, DLOCK_NO);
        }
}

/* --- asking --- */

static void ask(struct waiting *waiting, uint64_t now)
{
        struct request *request = request_new(waiting->dlock);
        uint64_t until = waiting->state == ASKING ? MIN(waiting->until, now + ASK_MS) : waiting->until;

        waiting->next_try = now + AGAIN_MS;
        if (request) {
                request->waiting = waiting;
                request->operation = waiting->state == LEAVING ? DLOCK_OP_RELEASE : waiting->state == KEEPING ? DLOCK_OP_KEEP : DLOCK_OP_PREEMPT;
                request->awaits = waiting->state == ASKING;
                request->client = waiting->asked->client;
                request->name = waiting->asked->name;
                request->token = waiting->state == KEEPING ? waiting->asked->answer.token : waiting->waiter;
                if (request_enter(waiting->dlock, request, until) == 0) {
                        waiting->request = request;
                        return;
                }
                request_free(waiting->dlock, request);
        }
        plan(waiting, waiting->next_try);
}

static void go_on(struct waiting *waiting, enum wait_state state, uint64_t now)
{
        if (waiting->request)
                request_drop(waiting->dlock, waiting->request);
        waiting->request = NULL;
        waiting->state = state;
        /* A request that does not wait has one timeout for its grant and its keep. */
        waiting->until = waiting->asked->wait_ms == 0 ? waiting->asked->deadline : now + waiting->asked->timeout_ms;
        waiting->next_try = 0;
        plan(waiting, 0);
}

/* The waiter is gone. True: its lease may have expired, so the request is sent as a new one. */
static bool queue_again(struct waiting *waiting, uint64_t now)
{
        struct request *asked = waiting->asked;

        if (!may_have_expired(waiting, now) || !goes_on(waiting->dlock, asked, now))
                return false;
        request_forget_copies(asked);
        asked->answer = (struct dlock_answer){ .outcome = DLOCK_NO };
        go_on(waiting, RESTING, now);
        return true;
}

/* --- answers --- */

static void tell_grant(struct waiting *waiting)
{
        struct dlock_answer *answer = &waiting->asked->answer;

        if (waiting->hold) {
                answer->session = waiting->waiter;
                answer->deadline_ms = dlock_hold_get_deadline(waiting->hold);
                answer->ttl_ms = waiting->asked->ttl_ms;
        }
        end(waiting, DLOCK_YES);
}

static void be_granted(struct waiting *waiting, const struct request *told, uint64_t now)
{
        struct request *asked = waiting->asked;
        struct dlock_answer *answer = &asked->answer;

        if (told == asked) {
                (void)strcpy(asked->server, waiting->dlock->link.server);
        } else {
                asked->owner = told->owner;
                answer->owner = asked->owner.size ? asked->owner.text : NULL;
                answer->token = told->answer.token;
                answer->index = told->answer.index;
                (void)strcpy(asked->server, told->server);
        }
        if (asked->keeps) {
                go_on(waiting, KEEPING, now);
        } else if (waiting->hold && dlock_hold_get_state(waiting->hold) != DLOCK_HELD) {
                go_on(waiting, RENEWING, now);
                hold_hurry(waiting->hold);
        } else {
                tell_grant(waiting);
        }
}

static void be_refused(struct waiting *waiting, const struct request *told, uint64_t now)
{
        explain(waiting, "%s", told->reason);
        (void)strcpy(waiting->asked->server, told->server);
        if (told->answer.token == 0) {
                if (!queue_again(waiting, now))
                        end_without_lock(waiting, now);
                return;
        }
        waiting->in_vain = true;
        waiting->asked->answer.token = told->answer.token;
        go_on(waiting, LEAVING, now);
}

static void take_ask(struct waiting *waiting, const struct request *told, uint64_t now)
{
        switch (told->answer.outcome) {
        case DLOCK_YES:
                be_granted(waiting, told, now);
                return;
        case DLOCK_NO:
                be_refused(waiting, told, now);
                return;
        case DLOCK_UNKNOWN:
        case DLOCK_UNREACHABLE:
        case DLOCK_REJECTED:
        case DLOCK_REENTERED:
                if (servers_are_wrong(waiting->dlock)) {
                        explain(waiting, "%s", told->reason);
                        end(waiting, is_left_to_its_lease(waiting) ? DLOCK_UNREACHABLE : DLOCK_UNKNOWN);
                        return;
                }
                /* A node that has no news says so at the end of the patience that it was given. One that says so at once is not asked all the time. */
                plan(waiting, waiting->next_try);
                return;
        }
}

/* Gets the answer to the release of the waiter. Without a yes or no, the waiter may still get the lock. */
static void take_leave(struct waiting *waiting, const struct request *told, uint64_t now)
{
        const bool has_left = told->answer.outcome == DLOCK_YES || told->answer.outcome == DLOCK_NO;

        if (has_left || is_left_to_its_lease(waiting)) {
                end_without_lock(waiting, now);
                return;
        }
        explain(waiting, "the wait was given up, but the lock may still be granted: %s", told->reason);
        end(waiting, DLOCK_UNKNOWN);
}

/* A keep can be repeated, also after it has taken effect. */
static void take_keep(struct waiting *waiting, const struct request *told, uint64_t now)
{
        bool is_answered = told->answer.outcome != DLOCK_UNKNOWN && told->answer.outcome != DLOCK_UNREACHABLE;

        if (!is_answered && goes_on(waiting->dlock, waiting->asked, now)) {
                /* This keep may have taken effect. The next one tells only about the first of several locks. */
                waiting->asked->is_in_doubt = waiting->asked->further.count > 0;
                waiting->until = MAX(now, waiting->next_try) + waiting->asked->timeout_ms;
                plan(waiting, waiting->next_try);
                return;
        }
        if (told->answer.outcome == DLOCK_NO)
                explain(waiting, "granted as %llu, but the hold ended before it could be made permanent", (unsigned long long)waiting->asked->answer.token);
        else
                explain(waiting, "%s", told->reason);
        if (told->answer.outcome == DLOCK_NO && !waiting->asked->is_in_doubt && queue_again(waiting, now))
                return;
        if (told->answer.outcome == DLOCK_NO)
                waiting->asked->answer.token = 0;
        end(waiting, told->answer.outcome == DLOCK_YES || told->answer.outcome == DLOCK_NO ? told->answer.outcome : DLOCK_UNKNOWN);
}

void wait_take_answer(struct request *told)
{
        struct waiting *waiting = told->waiting;
        uint64_t now = clock_boottime_ms();

        waiting->request = NULL;
        switch (waiting->state) {
        case ASKING:
                take_ask(waiting, told, now);
                return;
        case LEAVING:
                take_leave(waiting, told, now);
                return;
        case KEEPING:
                take_keep(waiting, told, now);
                return;
        case RESTING:
        case RENEWING:
        case ENDED:
                return;
        }
}

/* --- the turn --- */

static void leave(struct waiting *waiting, uint64_t now, const char *why)
{
        explain(waiting, "%s", why);
        go_on(waiting, LEAVING, now);
}

static bool has_place(const struct waiting *waiting)
{
        return waiting->state == ASKING || waiting->state == RENEWING;
}

static void look_at_place(struct waiting *waiting, uint64_t now)
{
        enum dlock_hold_state lease = waiting->hold ? dlock_hold_get_state(waiting->hold) : DLOCK_HELD;
        /* A request that does not wait has one timeout for its grant and the renewal of that. */
        uint64_t until = waiting->asked->wait_ms > 0 ? waiting->asked->wait_until : waiting->asked->deadline;

        if (lease == DLOCK_LOST) {
                explain(waiting, "the wait ended: %s", dlock_hold_get_reason(waiting->hold));
                if (!queue_again(waiting, now))
                        go_on(waiting, LEAVING, now);
        } else if (waiting->state == RENEWING && lease == DLOCK_HELD) {
                tell_grant(waiting);
        } else if (now >= until) {
                waiting->timed_out = true;
                leave(waiting, now, "not granted in time");
        } else {
                plan(waiting, until);
        }
}

static void rest(struct waiting *waiting, uint64_t now)
{
        struct request *asked = waiting->asked;
        uint64_t last = MAX(asked->wait_until, now + AGAIN_MS), deadline = MIN(now + asked->timeout_ms, last);

        if (!asked->given_up && now < waiting->next_try) {
                plan(waiting, waiting->next_try);
        } else if (asked->given_up || request_enter_again(waiting->dlock, asked, deadline) < 0) {
                end(waiting, asked->answer.outcome);
        } else {
                (void)forget(waiting);
        }
}

static void turn(struct waiting *waiting, uint64_t now)
{
        if (has_place(waiting))
                look_at_place(waiting, now);
        if (waiting->state == RESTING) {
                rest(waiting, now);
                return;
        }
        if (waiting->request || waiting->state == RENEWING || waiting->state == ENDED)
                return;
        if (now >= waiting->next_try)
                ask(waiting, now);
        else
                plan(waiting, waiting->next_try);
}

void waits_turn(struct dlock *dlock, uint64_t now)
{
        struct waiting *waiting, *next;

        if (now < dlock->wait_wake)
                return;
        dlock->wait_wake = UINT64_MAX;
        for (waiting = TAILQ_FIRST(&dlock->waits); waiting; waiting = next) {
                next = TAILQ_NEXT(waiting, link);
                if (waiting->state == ENDED)
                        (void)forget(waiting);
                else
                        turn(waiting, now);
        }
}

/* --- life --- */

/* Its lease has changed, or the time has come to look. */
static void on_hold(struct dlock_hold *hold, enum dlock_hold_state state, void *userdata)
{
        (void)hold;
        if (state != DLOCK_AT_RISK)
                plan(userdata, 0);
}

/* The lease that it waits in is one like any other; that it has ended is told of the wait. */
static int renew_own(struct waiting *waiting)
{
        const struct request *asked = waiting->asked;
        const struct dlock_answer answer = { .outcome = DLOCK_YES, .session = waiting->waiter, .deadline_ms = wait_deadline_of(asked), .ttl_ms = asked->ttl_ms };

        return asked->session == 0 ? hold_new(&waiting->hold, waiting->dlock, &answer, 0, &asked->client, on_hold, waiting) : 0;
}

bool wait_begin(struct dlock *dlock, struct request *asked, uint64_t waiter, const struct request *granted)
{
        struct waiting *waiting = calloc(1, sizeof(*waiting));

        if (!waiting)
                return false;
        *waiting = (struct waiting){ .dlock = dlock, .asked = asked, .state = ASKING, .waiter = waiter, .until = asked->wait_until };
        TAILQ_INSERT_TAIL(&dlock->waits, waiting, link);
        if (renew_own(waiting) < 0) {
                (void)forget(waiting);
                return false;
        }
        request_detach(dlock, asked);
        asked->away[0] = 0;
        plan(waiting, 0);
        if (granted) {
                be_granted(waiting, granted, clock_boottime_ms());
                return true;
        }
        asked->answer.token = 0;
        asked->answer.owner = NULL;
        if (asked->given_up)
                leave(waiting, clock_boottime_ms(), "the wait was given up");
        return true;
}

bool wait_for_cluster(struct dlock *dlock, struct request *asked, enum dlock_outcome outcome)
{
        uint64_t now = asked->wait_ms > 0 ? clock_boottime_ms() : 0;
        struct waiting *waiting;

        if ((outcome != DLOCK_UNKNOWN && outcome != DLOCK_UNREACHABLE) || !goes_on(dlock, asked, now))
                return false;
        waiting = calloc(1, sizeof(*waiting));
        if (!waiting)
                return false;
        *waiting = (struct waiting){ .dlock = dlock, .asked = asked, .state = RESTING };
        waiting->next_try = MIN(now + AGAIN_MS, asked->wait_until);
        TAILQ_INSERT_TAIL(&dlock->waits, waiting, link);
        plan(waiting, waiting->next_try);
        /* The details differ from one attempt to the next, and callers print each new reason. */
        if (outcome != asked->answer.outcome)
                (void)strcpy(asked->away, asked->reason);
        asked->answer.outcome = outcome;
        return true;
}

static struct waiting *find(const struct dlock *dlock, uint64_t id)
{
        struct waiting *waiting;

        TAILQ_FOREACH(waiting, &dlock->waits, link)
                if (waiting->state != ENDED && waiting->asked->id == id)
                        return waiting;
        return NULL;
}

const char *dlock_get_wait_reason(const struct dlock *dlock, uint64_t id)
{
        const struct waiting *waiting = find(dlock, id);
        const struct request *asked = waiting ? waiting->asked : request_of_id(dlock, id);

        if (!waiting || waiting->state == RESTING)
                return asked ? asked->away : "";
        if (waiting->state != LEAVING && waiting->hold && hold_is_overdue(waiting->hold))
                return "no node with a majority answers";
        return waiting->state == ASKING ? asked->reason : "";
}

int dlock_give_up(struct dlock *dlock, uint64_t id)
{
        struct waiting *waiting;
        struct request *request;

        if (is_forked(dlock))
                return -ECHILD;
        waiting = find(dlock, id);
        request = waiting ? waiting->asked : request_of_id(dlock, id);
        if (!request || (!waiting && request->wait_ms == 0))
                return set_error(dlock, -ENOENT, "no request with this id is waiting for a lock");
        request->given_up = true;
        if (waiting && has_place(waiting))
                leave(waiting, clock_boottime_ms(), "the wait was given up");
        if (waiting)
                plan(waiting, 0);
        return 0;
}

void waits_forget(struct dlock *dlock)
{
        struct waiting *waiting;

        while ((waiting = TAILQ_FIRST(&dlock->waits))) {
                request_free(dlock, waiting->asked);       /* or it is answered */
                (void)forget(waiting);
        }
}

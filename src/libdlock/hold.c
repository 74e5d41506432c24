/* hold.c - what is held and must be renewed.
 *
 * Of a hold with a time to live of 10 s that takes 1 s to stop, last renewed with a request of t = 0, with the jitter left out:
 *
 *    3.33   a renewal goes out. The node has 1 s for it; with a yes, everything below counts from 3.33
 *    4.33   the node says that it does not know: the next server is asked. Has it said nothing at all:
 *    5.33   it is left, and the next server is asked, unless it is the only one and on this host. Two tenths without an answer: AT_RISK
 *    7.90   deadline - 2 * stop_ms: AT_RISK at the latest
 *    8.90   deadline - stop_ms: LOST. No answer is good enough any more
 *    9.90   the deadline. Nothing of what was held may go on
 *   10.00   the leader, which counts from the arrival of that request, may end it
 *
 * A state is a function of these times and of now, so it is right whenever it is asked for; that it changed is told in a turn.
 *
 * The node is also asked to say when the session or lease has ended, or was broken. When it does, a renewal goes out at once: with anything but a
 * yes to that it is lost, and whoever has just given it up himself has had his own answer before. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/os/random.h"
#include "libdlock/internal.h"

/* What is held for a shorter time is not worth the question. */
#define LISTEN_MS 1000
/* Between two questions, when the node does not take them to heart. */
#define LISTEN_AGAIN_MS 60000
/* Patience of a node that has nothing to tell. */
#define NEWS_MS 300000
/* From so many holds on, their renewals go out in batches. */
#define BATCH_HOLDS 64

struct dlock_hold {
        struct heap_item wake;               /* first, for hold_at */
        struct heap_item tenth;
        TAILQ_ENTRY(dlock_hold) link;        /* if has_changed */
        bool has_changed;
        struct dlock *dlock;                 /* NULL: freed */
        struct client_id client;             /* empty: that of the handle */
        uint64_t session;
        uint32_t ttl_ms, stop_ms;
        dlock_hold_handler handler;
        void *userdata;

        uint64_t deadline;
        uint64_t renew_at;                   /* when the renewal went out, or goes, that is to move the deadline */
        uint64_t next_try;                   /* not before that the next request for it */
        struct request *renewal;             /* in flight */
        bool of_waiter;                      /* time alone does not end it, and it does not ask to be told of its end */
        bool renews_often;
        bool bound;                          /* it ends with this process */
        struct request *news;                /* in flight: the node tells when it has ended */
        uint64_t next_news;                  /* not before that the next request for those */
        uint64_t told_at;                    /* when a node said so; 0: none has */
        bool lost;                           /* for good */
        enum dlock_hold_state told;
        char reason[ERROR_BYTES];            /* what became of the last try, or why it is lost; "": nothing to tell */
};

/* --- times --- */

static uint64_t tenth_of(const struct dlock_hold *hold)
{
        return hold->ttl_ms / 10;
}

/* From a request to the deadline that its yes gives. */
static uint64_t life_of(uint32_t ttl_ms)
{
        return ttl_ms - (ttl_ms + 99) / 100;
}

static uint64_t lost_at(const struct dlock_hold *hold)
{
        return hold->of_waiter ? UINT64_MAX : hold->deadline - hold->stop_ms;
}

static uint64_t risk_at(const struct dlock_hold *hold)
{
        return MIN(hold->deadline - 2 * (uint64_t)hold->stop_ms, hold->renew_at + 2 * tenth_of(hold));
}

static enum dlock_hold_state state_at(const struct dlock_hold *hold, uint64_t now)
{
        if (hold->lost || now >= lost_at(hold))
                return DLOCK_LOST;
        return now >= risk_at(hold) ? DLOCK_AT_RISK : DLOCK_HELD;
}

/* From one renewal to the next: a third, or less when a long stop_ms makes a risk of it before there was time for an answer. */
static uint64_t interval(const struct dlock_hold *hold)
{
        uint64_t ms = MIN((uint64_t)hold->ttl_ms / 3, life_of(hold->ttl_ms) - 2 * (uint64_t)hold->stop_ms - tenth_of(hold));

        if (hold->renews_often)
                ms = MIN(ms, limit_renewal_ms(hold->ttl_ms));
        return ms - ms / 10 + random_u64() % (ms / 5 + 1);
}

/* A batch costs one wake-up and one round of the leader. Its renewals are early by up to 1 % of the time to live, or 0.3 s. */
static uint64_t next_renewal(const struct dlock_hold *hold, uint64_t last_sent)
{
        uint64_t at = last_sent + interval(hold);

        if (hold->dlock->holds.count >= BATCH_HOLDS)
                at -= at % MIN(hold->ttl_ms / 100, 300U);
        return at;
}

static uint64_t news_at(const struct dlock_hold *hold)
{
        return !hold->of_waiter && !hold->news ? hold->next_news : UINT64_MAX;
}

/* When it has something to do; 0: now; UINT64_MAX: never. */
static uint64_t wake_of(const struct dlock_hold *hold, uint64_t now)
{
        const struct request *renewal = hold->renewal;
        uint64_t wake, doubt;

        if (state_at(hold, now) != hold->told)
                return 0;
        if (hold->told == DLOCK_LOST)
                return UINT64_MAX;
        wake = MIN(news_at(hold), hold->told == DLOCK_HELD ? risk_at(hold) : lost_at(hold));
        if (!renewal)
                return MIN(wake, hold->next_try);
        if (!renewal->on_wire)
                return wake;
        doubt = renewal->last_sent + 2 * (uint64_t)renewal_patience(renewal);
        return MIN(wake, doubt > now ? doubt : now + renewal_patience(renewal));
}

static struct dlock_hold *hold_at(const struct dlock *dlock, size_t index)
{
        return (struct dlock_hold *)dlock->holds.items[index];
}

static void update_tenth(struct dlock *dlock)
{
        dlock->hold_tenth = (uint32_t)MIN(heap_lowest_key(&dlock->hold_tenths), (uint64_t)UINT32_MAX);
}

void hold_plan(struct dlock_hold *hold, uint64_t now)
{
        heap_set_key(&hold->dlock->holds, &hold->wake, wake_of(hold, now));
        heap_set_key(&hold->dlock->hold_tenths, &hold->tenth, hold->lost ? UINT64_MAX : tenth_of(hold));
        update_tenth(hold->dlock);
}

static void mark_changed(struct dlock_hold *hold)
{
        if (hold->has_changed || hold->of_waiter)
                return;
        hold->has_changed = true;
        TAILQ_INSERT_TAIL(&hold->dlock->changed, hold, link);
}

/* --- renewing --- */

static void lose(struct dlock_hold *hold)
{
        hold->lost = true;
        if (hold->renewal)
                request_drop(hold->dlock, hold->renewal);
        if (hold->news)
                request_drop(hold->dlock, hold->news);
        hold->renewal = hold->news = NULL;
}

static void _printf_(2, 3) explain(struct dlock_hold *hold, const char *format, ...)
{
        va_list values;

        va_start(values, format);
        (void)vsnprintf(hold->reason, sizeof(hold->reason), format, values);
        va_end(values);
}

static void renew(struct dlock_hold *hold, uint64_t now)
{
        struct request *request = request_new(hold->dlock);

        hold->next_try = now + tenth_of(hold);
        if (hold->renews_often)
                hold->next_try = MIN(hold->next_try, now + LIMIT_RENEWAL_MS_MAX);
        link_look_up_servers(hold->dlock);
        if (request) {
                request->operation = DLOCK_OP_RENEW;
                request->client = hold->client;
                request->session = hold->session;
                request->ttl_ms = hold->ttl_ms;
                request->hold = hold;
                if (request_enter(hold->dlock, request, MIN(lost_at(hold), now + hold->ttl_ms)) == 0) {
                        hold->renewal = request;
                        return;
                }
                request_free(hold->dlock, request);
        }
        explain(hold, "out of memory");
}

/* Without memory for it, the renewals tell. */
static void hear_of_end(struct dlock_hold *hold, uint64_t now)
{
        struct request *request = request_new(hold->dlock);

        hold->next_news = now + MIN(interval(hold), (uint64_t)LISTEN_AGAIN_MS);
        if (!request)
                return;
        if (hold->dlock->listener_count == LISTENERS_MAX) {
                request_free(hold->dlock, request);
                return;
        }
        request->operation = DLOCK_OP_CHECK;
        request->awaits = true;
        request->token = hold->session;
        request->bound = hold->bound;
        request->listener = hold;
        if (request_enter(hold->dlock, request, now + NEWS_MS) == 0)
                hold->news = request;
        else
                request_free(hold->dlock, request);
}

/* A node says in time that it cannot tell. One that says nothing is gone; and where there is another, it is asked in any case. */
static void doubt_server(struct dlock_hold *hold, uint64_t now)
{
        struct request *request = hold->renewal;
        struct dlock *dlock = hold->dlock;

        if (!request || !request->on_wire || now < request->last_sent + 2 * (uint64_t)renewal_patience(request))
                return;
        if (dlock->servers.found_count < 2 && dlock->link.heard > request->last_sent)
                return;
        explain(hold, "no answer from %s in time", dlock->link.server);
        /* The only node is on this host and busy. A new connection to it would take longer. */
        if (dlock->servers.found_count < 2 && dlock->link.address.kind == ADDRESS_UNIX)
                return;
        request->moves++;
        link_fail_silent(dlock, "does not answer a renewal");
}

/* Y7. The next host may be the leader that has just died, and a login there would take the rest of the lease. */
bool hold_keeps_tunnel(const struct dlock_hold *hold)
{
        return hold->dlock->link.tunnel.pid != 0 && !*hold->reason;
}

void hold_take_answer(struct request *request)
{
        struct dlock_hold *hold = request->hold;
        uint64_t now = clock_boottime_ms();

        hold->renewal = NULL;
        if (hold->lost)
                return;
        switch (request->answer.outcome) {
        case DLOCK_YES:
                /* Too late for whoever was told, or could have asked, that it is lost. */
                if (now >= lost_at(hold))
                        break;
                hold->deadline = MAX(hold->deadline, request->answer.deadline_ms);
                hold->renew_at = hold->next_try = next_renewal(hold, request->last_sent);
                mark_changed(hold);
                if (hold->told_at >= request->last_sent)
                        hold->next_try = now;        /* it is the answer to an earlier question */
                else
                        hold->told_at = 0;
                if (hold->told_at == 0)
                        hold->reason[0] = 0;
                break;
        case DLOCK_NO:
                if (hold->told_at == 0)
                        explain(hold, "%s: the session or lease has ended", request->server);
                hold->lost = true;
                break;
        case DLOCK_UNKNOWN:
        case DLOCK_UNREACHABLE:
        case DLOCK_REJECTED:
        case DLOCK_REENTERED:
                if (hold->told_at != 0)
                        hold->lost = true;
                else
                        explain(hold, "%s", request->reason);
                break;
        }
        hold_plan(hold, now);
}

void hold_take_news(struct request *request)
{
        struct dlock_hold *hold = request->listener;
        uint64_t now = clock_boottime_ms();

        hold->news = NULL;
        if (request->answer.outcome == DLOCK_NO && !hold->lost) {
                explain(hold, "%s: %s", request->server, request->reason);
                hold->told_at = now;
                hold->next_try = MIN(hold->next_try, now);
        }
        hold_plan(hold, now);
}

/* --- the turn --- */

static void tell(struct dlock_hold *hold, enum dlock_hold_state state)
{
        if (state == hold->told)
                return;
        hold->told = state;
        mark_changed(hold);
        if (hold->handler)
                hold->handler(hold, state, hold->userdata);
}

static void turn(struct dlock_hold *hold, uint64_t now)
{
        /* Not where it came to be known: whoever has an answer taken may be going through the requests. */
        if (hold->lost || now >= lost_at(hold))
                lose(hold);
        if (!hold->lost)
                doubt_server(hold, now);
        if (!hold->lost && !hold->renewal && now >= hold->next_try)
                renew(hold, now);
        if (!hold->lost && now >= news_at(hold))
                hear_of_end(hold, now);
        tell(hold, state_at(hold, now));
        hold_plan(hold, now);
}

void holds_turn(struct dlock *dlock, uint64_t now)
{
        while (heap_lowest_key(&dlock->holds) <= now)
                turn(hold_at(dlock, 0), now);
}

/* --- life --- */

static bool is_alone(const struct dlock_hold *hold)
{
        return !hold->dlock || is_forked(hold->dlock);
}

static int check(struct dlock *dlock, const struct dlock_answer *answer, uint32_t stop_ms)
{
        bool lives = answer && answer->outcome == DLOCK_YES && answer->session != 0 && limit_ttl_is_valid(answer->ttl_ms);

        if (!lives || answer->deadline_ms < life_of(answer->ttl_ms))
                return set_error(dlock, -EINVAL, "invalid answer: expected a yes to an open, or to a preempt or renew with a time to live");
        /* ttl * 0.99 - stop > ttl * 2 / 3 */
        if (300 * (uint64_t)stop_ms >= 97 * (uint64_t)answer->ttl_ms)
                return set_error(dlock, -EINVAL, "invalid time to stop: expected at most %u ms for a time to live of %u ms, so that two renewals fit",
                                 (uint32_t)((97 * (uint64_t)answer->ttl_ms - 1) / 300), answer->ttl_ms);
        if (dlock->holds.count == HOLDS_MAX)
                return set_error(dlock, -EAGAIN, "too many holds: %d are already renewed", HOLDS_MAX);
        return 0;
}

int hold_new(struct dlock_hold **ret_hold, struct dlock *dlock, const struct dlock_answer *answer, uint32_t stop_ms,
             const struct client_id *waiter, dlock_hold_handler handler, void *userdata)
{
        struct dlock_hold *hold;
        int r;

        if (is_forked(dlock))
                return -ECHILD;
        r = check(dlock, answer, stop_ms);
        if (r == 0)
                r = identity_load_cluster(dlock);
        if (r == 0)
                r = identity_load_client(dlock);
        if (r < 0)
                return r;
        if (!heap_reserve(&dlock->holds) || !heap_reserve(&dlock->hold_tenths))
                return set_error(dlock, -ENOMEM, "out of memory");
        hold = calloc(1, sizeof(*hold));
        if (!hold)
                return set_error(dlock, -ENOMEM, "out of memory");
        *hold = (struct dlock_hold){
                .dlock = dlock,
                .session = answer->session,
                .ttl_ms = answer->ttl_ms,
                .stop_ms = stop_ms,
                .handler = handler,
                .userdata = userdata,
                .deadline = answer->deadline_ms,
                .told = DLOCK_HELD,
                .of_waiter = waiter != NULL,
                .client = waiter ? *waiter : (struct client_id){ 0 },
        };
        hold->renew_at = hold->next_try = next_renewal(hold, hold->deadline - life_of(hold->ttl_ms));
        hold->next_news = clock_boottime_ms() + MIN(tenth_of(hold), (uint64_t)LISTEN_MS);
        heap_add(&dlock->holds, &hold->wake);
        heap_add(&dlock->hold_tenths, &hold->tenth);
        hold_plan(hold, clock_boottime_ms());
        link_look_up_servers(dlock);
        *ret_hold = hold;
        return 0;
}

int dlock_hold_new(struct dlock_hold **ret_hold, struct dlock *dlock, const struct dlock_answer *answer, uint32_t stop_ms, dlock_hold_handler handler,
                   void *userdata)
{
        return hold_new(ret_hold, dlock, answer, stop_ms, NULL, handler, userdata);
}

void hold_hurry(struct dlock_hold *hold)
{
        hold->next_try = 0;
        hold_plan(hold, clock_boottime_ms());
}

bool hold_is_overdue(const struct dlock_hold *hold)
{
        return !hold->lost && *hold->reason && clock_boottime_ms() >= hold->deadline;
}

int dlock_hold_bind(struct dlock_hold *hold)
{
        if (is_alone(hold))
                return -ECHILD;
        if (hold->bound || hold->lost)
                return 0;
        hold->bound = true;
        if (hold->news)
                request_drop(hold->dlock, hold->news);
        hold->news = NULL;
        hear_of_end(hold, clock_boottime_ms());
        hold_plan(hold, clock_boottime_ms());
        link_send(hold->dlock, clock_boottime_ms());
        return 0;
}

int dlock_hold_renew_often(struct dlock_hold *hold)
{
        if (is_alone(hold))
                return -ECHILD;
        hold->renews_often = true;
        hold->next_try = MIN(hold->next_try, hold->deadline - life_of(hold->ttl_ms) + interval(hold));
        hold_plan(hold, clock_boottime_ms());
        return 0;
}

struct dlock_hold *dlock_hold_free(struct dlock_hold *hold)
{
        if (!hold)
                return NULL;
        if (hold->dlock) {
                lose(hold);
                if (hold->has_changed)
                        TAILQ_REMOVE(&hold->dlock->changed, hold, link);
                heap_remove(&hold->dlock->holds, &hold->wake);
                heap_remove(&hold->dlock->hold_tenths, &hold->tenth);
                update_tenth(hold->dlock);
        }
        free(hold);
        return NULL;
}

bool holds_any(const struct dlock *dlock)
{
        return dlock->hold_tenth != UINT32_MAX;
}

void holds_lose_all(struct dlock *dlock, const char *reason)
{
        const uint64_t now = clock_boottime_ms();

        /* The first hold of this heap is not lost. hold_plan() moves a lost one behind the others. */
        while (holds_any(dlock)) {
                struct dlock_hold *hold = (void *)((char *)dlock->hold_tenths.items[0] - offsetof(struct dlock_hold, tenth));

                explain(hold, "%s", reason);
                lose(hold);
                /* A waiter queues again only if its lease has expired. */
                if (hold->of_waiter)
                        hold->deadline = now;
                hold_plan(hold, now);
        }
}

void holds_forget(struct dlock *dlock)
{
        for (size_t i = 0; i < dlock->holds.count; i++) {
                lose(hold_at(dlock, i));
                hold_at(dlock, i)->dlock = NULL;
        }
        heap_done(&dlock->holds);
        heap_done(&dlock->hold_tenths);
}

/* --- looking --- */

struct dlock_hold *dlock_hold_next_changed(struct dlock *dlock)
{
        struct dlock_hold *hold = TAILQ_FIRST(&dlock->changed);

        if (hold) {
                TAILQ_REMOVE(&dlock->changed, hold, link);
                hold->has_changed = false;
        }
        return hold;
}

enum dlock_hold_state dlock_hold_get_state(const struct dlock_hold *hold)
{
        return is_alone(hold) ? DLOCK_LOST : state_at(hold, clock_boottime_ms());
}

uint64_t dlock_hold_get_session(const struct dlock_hold *hold)
{
        return hold->session;
}

uint64_t dlock_hold_get_deadline(const struct dlock_hold *hold)
{
        return hold->deadline;
}

const char *dlock_hold_get_reason(const struct dlock_hold *hold)
{
        if (is_alone(hold))
                return "this process does not renew it";
        if (dlock_hold_get_state(hold) == DLOCK_HELD)
                return "";
        return *hold->reason ? hold->reason : "not renewed in time";
}

/* holds.c - acquires, renews and releases locks.
 *
 * A hold is known by its token. Its client id says whose it is, so this program need not remember anything, and may end at any time.
 *
 * A lock that its client was not told of is released again (undo.c). But the client may send its request again. So the requests of one holder for one lock
 * take turns: each has to see what the one before it got. */
#include <inttypes.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/parse.h"
#include "dlockctl/json.h"
#include "web/body.h"
#include "web/cluster.h"
#include "web/limits.h"
#include "web/outcome.h"
#include "web/routes.h"
#include "web/who.h"

/* A request about a hold, while the cluster is asked. */
struct holding {
        LIST_ENTRY(holding) link;
        struct server_request *request;      /* NULL: its client has left, or has its answer */
        struct cluster *cluster;
        struct cluster_call *call;           /* the question that is open */
        struct body_names locks;             /* that of the path, and those that are wanted with it */
        const char *lock;                    /* the first */
        size_t checked;                      /* of locks */
        uid_t uid;
        char client[DLOCK_CLIENT_MAX + 1];
        char holder[WHO_HOLDER_MAX + 1], note[DLOCK_NOTE_MAX + 1];
        uint64_t ttl_ms, wait_ms, lock_delay_ms;
        uint32_t slots;
        uint64_t token;
        bool releases;                       /* otherwise it renews */
        bool releases_all;                   /* locks of that grant */
        bool acquires;                       /* it may get the lock */
        bool is_next;                        /* it begins when an earlier request of its holder has ended */
};

static LIST_HEAD(, holding) holdings;

static void check(struct holding *holding);

static bool overlap(const struct holding *a, const struct holding *b)
{
        if (a == b || !*a->holder || a->uid != b->uid || strcmp(a->holder, b->holder) != 0)
                return false;
        for (size_t i = 0; i < a->locks.count; i++)
                if (body_has_name(&b->locks, a->locks.names[i]))
                        return true;
        return false;
}

/* Another request of the same holder for one of these locks; NULL: there is none. unanswered: only one whose client waits. */
static struct holding *find_same(const struct holding *holding, bool unanswered)
{
        struct holding *other;

        LIST_FOREACH(other, &holdings, link)
                if (overlap(holding, other) && (other->request || !unanswered))
                        break;
        return other;
}

/* A request that waited for the one that has ended, and for no other. */
static struct holding *find_next(const struct holding *ended)
{
        struct holding *next;

        LIST_FOREACH(next, &holdings, link)
                if (next->is_next && overlap(ended, next) && !find_same(next, false))
                        break;
        return next;
}

static void holding_free(struct holding *holding)
{
        struct holding *next;

        LIST_REMOVE(holding, link);
        while ((next = find_next(holding)))
                check(next);
        free(holding);
}

/* Nobody waits for the answer any more. */
static void drop(struct holding *holding)
{
        holding->request = NULL;
        if (holding->acquires) {
                cluster_end_wait(holding->call);
        } else {
                (void)cluster_forget(holding->call);
                holding_free(holding);
        }
}

static void on_gone(struct server_request *request, void *context)
{
        (void)request;
        drop(context);
}

static struct holding *holding_new(struct server_request *request)
{
        struct holding *holding = alloc_zeroed(1, sizeof(*holding));

        holding->request = request;
        holding->cluster = request->cluster;
        holding->uid = request->uid;
        holding->lock = holding->locks.names[holding->locks.count++];
        (void)snprintf(holding->locks.names[0], sizeof(holding->locks.names[0]), "%s", request->name);
        request->gone = on_gone;
        request->context = holding;
        LIST_INSERT_HEAD(&holdings, holding, link);
        return holding;
}

/* client NULL: a question. */
static void ask(struct holding *holding, const char *client, const struct dlock_request *question, cluster_handler handler)
{
        int r = cluster_ask(holding->cluster, client, question, handler, holding, &holding->call);

        if (r == 0)
                return;
        if (holding->request)
                outcome_failed(holding->request, r);
        holding_free(holding);
}

/* --- answers --- */

static void answer_held(struct holding *holding, unsigned status, const struct dlock_answer *answer, uint64_t token)
{
        struct json_object *object = json_object_new_object();
        uint64_t now = clock_boottime_ms();

        json_object_object_add(object, "lock", json_object_new_string(holding->lock));
        if (holding->locks.count > 1) {
                struct json_object *locks = json_object_new_array();

                for (size_t i = 0; i < holding->locks.count; i++)
                        (void)json_object_array_add(locks, json_object_new_string(holding->locks.names[i]));
                json_object_object_add(object, "locks", locks);
        }
        json_object_object_add(object, "owner", json_object_new_string(holding->client));
        json_object_object_add(object, "token", json_object_new_uint64(token));
        json_object_object_add(object, "ttl_ms", json_object_new_uint64(answer->ttl_ms));
        json_object_object_add(object, "expires_ms", json_object_new_uint64(answer->deadline_ms > now ? answer->deadline_ms - now : 0));
        server_json(holding->request, status, object);
}

static void answer_taken(struct server_request *request, const struct dlock_answer *answer, const char *detail)
{
        struct json_object *fields = json_object_new_object();

        json_object_object_add(fields, "lock", json_object_new_string(answer->lock));
        json_object_object_add(fields, "owner", tool_json_text(answer->owner));
        json_object_object_add(fields, "token", tool_json_token(answer->token));
        json_object_object_add(fields, "free_in_ms", tool_json_token(answer->free_in_ms));
        server_problem_with(request, 409, "held", *detail ? detail : "Another client holds the lock.", fields);
}

static void acquire(struct holding *holding);

/* A holder that asked for its lock again has just lost it, and gets it anew if it is free. */
static void end_lost(struct holding *holding)
{
        if (holding->ttl_ms > 0) {
                acquire(holding);
                return;
        }
        server_problem(holding->request, 404, "not-held", "Nobody holds the lock under this token any more.");
        holding_free(holding);
}

/* --- renew and release: first find the hold --- */

static void on_renewed(const struct dlock_answer *answer, void *context)
{
        struct holding *holding = context;

        /* A hold of another user, who took the client id, is refused. */
        if (answer->outcome == DLOCK_NO || (answer->outcome == DLOCK_REJECTED && holding->ttl_ms > 0)) {
                end_lost(holding);
                return;
        }
        if (answer->outcome == DLOCK_YES)
                answer_held(holding, 200, answer, holding->token);
        else
                outcome_answer(holding->request, answer);
        holding_free(holding);
}

static void on_released(const struct dlock_answer *answer, void *context)
{
        struct holding *holding = context;

        if (answer->outcome == DLOCK_NO) {
                end_lost(holding);
                return;
        }
        if (answer->outcome == DLOCK_YES)
                server_answer(holding->request, 204, "application/json", "", 0);
        else
                outcome_answer(holding->request, answer);
        holding_free(holding);
}

static void use_hold(struct holding *holding, const struct dlock_row *row)
{
        const struct dlock_request renewal = { .operation = DLOCK_OP_RENEW, .session = row->session, .ttl_ms = row->ttl_ms };
        const struct dlock_request release = { .operation = DLOCK_OP_RELEASE, .lock = holding->lock, .token = holding->token };
        const struct dlock_request close = { .operation = DLOCK_OP_CLOSE, .session = row->session };

        (void)snprintf(holding->client, sizeof(holding->client), "%s", row->owner);
        if (!who_owns(holding->request->uid, row->owner)) {
                server_problem(holding->request, 403, "not-yours", "This user does not hold the lock through dlock-web on this host.");
                holding_free(holding);
        } else if (holding->releases) {
                ask(holding, holding->client, holding->releases_all && row->lease ? &close : &release, on_released);
        } else if (row->session == 0 && holding->ttl_ms > 0) {
                acquire(holding);            /* in vain: it is held, but not by this holder, who always has a lease */
        } else if (row->session == 0) {
                server_problem(holding->request, 409, "no-lease", "The lock is held until it is released, so there is nothing to renew.");
                holding_free(holding);
        } else {
                ask(holding, holding->client, &renewal, on_renewed);
        }
}

static void on_found(const struct dlock_answer *answer, void *context)
{
        struct holding *holding = context;

        if (answer->outcome == DLOCK_YES && answer->count > 0 && answer->rows->token == holding->token) {
                use_hold(holding, answer->rows);
                return;
        }
        if (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO) {
                end_lost(holding);
                return;
        }
        outcome_answer(holding->request, answer);
        holding_free(holding);
}

static void find_hold(struct holding *holding)
{
        const struct dlock_request question = { .operation = DLOCK_OP_SHOW, .lock = holding->lock, .after_token = holding->token - 1, .consistent = 1 };

        ask(holding, NULL, &question, on_found);
}

void holds_renew(struct server_request *request)
{
        struct holding *holding;
        uint64_t token = 0;
        const struct body_field fields[] = { { "token", BODY_NUMBER, &token, 1, LIMIT_TOKEN }, { 0 } };

        if (!body_read(request, fields))
                return;
        if (token == 0) {
                server_problem(request, 400, "bad-field", "The body must have the token of the lock.");
                return;
        }
        holding = holding_new(request);
        holding->token = token;
        find_hold(holding);
}

void holds_release(struct server_request *request)
{
        const char *text = server_query(request, "token"), *all = server_query(request, "all");
        bool releases_all = false;
        struct holding *holding;
        uint64_t token = 0;

        if (!text || !parse_u64(text, &token) || token == 0) {
                server_problem(request, 400, "bad-field", "The address must end with ?token= and the token of the lock.");
                return;
        }
        if (all && !parse_bool(all, &releases_all)) {
                server_problem(request, 400, "bad-query", "all must be 1 or 0.");
                return;
        }
        holding = holding_new(request);
        holding->token = token;
        holding->releases = true;
        holding->releases_all = releases_all;
        find_hold(holding);
}

/* --- acquire --- */

/* The next request of the holder cannot wait for ever. */
static void on_undone(bool is_undone, void *context)
{
        struct holding *holding = context, *next;

        if (is_undone) {
                holding_free(holding);
                return;
        }
        while ((next = find_same(holding, true)) && next->is_next) {
                outcome_answer_later(next->request, "unknown", "The cluster cannot tell yet whether an earlier request got the lock.");
                holding_free(next);
        }
}

/* Asks who holds the next of its locks. */
static void check_next(struct holding *holding, cluster_handler handler)
{
        const struct dlock_request question = { .operation = DLOCK_OP_CHECK, .lock = holding->locks.names[holding->checked++],
                                                .consistent = 1 };

        ask(holding, holding->client, &question, handler);
}

/* The refusal of several locks does not say which one is held. */
static void on_suspect(const struct dlock_answer *answer, void *context)
{
        struct holding *holding = context;
        bool is_free = !answer->owner && answer->free_in_ms == 0;

        if (is_free && answer->outcome == DLOCK_NO && holding->checked < holding->locks.count) {
                check_next(holding, on_suspect);
                return;
        }
        if (is_free)
                server_problem(holding->request, 409, "held", "Another client held one of the locks, or waits for it.");
        else
                answer_taken(holding->request, answer, answer->owner ? "" : "The lock is in its lock-delay.");
        holding_free(holding);
}

static void list_names(const struct holding *holding, const char *names[DLOCK_LOCKS_MAX + 1])
{
        for (size_t i = 0; i <= holding->locks.count; i++)
                names[i] = i < holding->locks.count ? holding->locks.names[i] : NULL;
}

static void on_acquired(const struct dlock_answer *answer, void *context)
{
        struct holding *holding = context;
        const char *names[DLOCK_LOCKS_MAX + 1];
        bool is_told;

        if (holding->request && answer->outcome == DLOCK_REJECTED && who_rename(holding->client)) {
                acquire(holding);
                return;
        }
        if (holding->request && server_has_left(holding->request)) {
                server_problem(holding->request, 503, "busy", "The client closed its connection before the answer.");
                holding->request = NULL;
        }
        if (holding->request && answer->outcome == DLOCK_NO && answer->owner && holding->locks.count > 1) {
                holding->acquires = false;
                holding->checked = 0;
                check_next(holding, on_suspect);
                return;
        }
        is_told = holding->request && answer->outcome != DLOCK_UNKNOWN;
        if (holding->request && answer->outcome == DLOCK_YES)
                answer_held(holding, 201, answer, answer->token);
        else if (holding->request && answer->outcome == DLOCK_NO)
                answer_taken(holding->request, answer, answer->reason);
        else if (holding->request)
                outcome_answer(holding->request, answer);
        holding->request = NULL;
        list_names(holding, names);
        if (is_told)
                holding_free(holding);
        else
                cluster_undo(holding->cluster, holding->client, names, answer->outcome == DLOCK_YES ? answer->token : 0, on_undone, holding);
}

static void acquire(struct holding *holding)
{
        const char *names[DLOCK_LOCKS_MAX + 1];
        const struct dlock_request question = {
                .operation = DLOCK_OP_PREEMPT, .lock = holding->lock, .ttl_ms = (uint32_t)holding->ttl_ms, .wait_ms = holding->wait_ms,
                .lock_delay_ms = (uint32_t)holding->lock_delay_ms, .slots = holding->slots, .note = *holding->note ? holding->note : NULL,
                .further = names + 1, .further_count = holding->locks.count - 1,
        };

        list_names(holding, names);
        holding->acquires = true;
        ask(holding, holding->client, &question, on_acquired);
}

/* A holder that sends its request again gets the locks that it already has, renewed. They must be of one grant. */
static void on_checked(const struct dlock_answer *answer, void *context)
{
        struct holding *holding = context;
        bool is_own = answer->outcome == DLOCK_YES && answer->owner && who_is(answer->owner, holding->client);
        uint64_t token = is_own ? answer->token : 0;

        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO) {
                outcome_answer(holding->request, answer);
                holding_free(holding);
                return;
        }
        if (holding->checked > 1 && token != holding->token) {
                server_problem(holding->request, 409, "held", "This holder has some of these locks from another request. Release them first.");
                holding_free(holding);
                return;
        }
        holding->token = token;
        if (holding->checked < holding->locks.count)
                check_next(holding, on_checked);
        else if (is_own)
                find_hold(holding);
        else
                acquire(holding);
}

static void check(struct holding *holding)
{
        holding->is_next = false;
        check_next(holding, on_checked);
}

/* Takes the place of earlier requests, whose clients may be gone without a word. */
static void begin(struct holding *holding)
{
        struct holding *earlier;

        while ((earlier = find_same(holding, true))) {
                server_set_header(earlier->request, "Retry-After", "1");
                server_problem(earlier->request, 503, "busy", "The same request has come again.");
                drop(earlier);
        }
        holding->is_next = find_same(holding, false);
        if (!holding->is_next)
                check(holding);
}

void holds_acquire(struct server_request *request)
{
        struct holding *holding = holding_new(request);
        const struct body_field fields[] = {
                { "holder", BODY_TEXT, holding->holder, 0, WHO_HOLDER_MAX },
                { "ttl_ms", BODY_NUMBER, &holding->ttl_ms, DLOCK_TTL_MIN, DLOCK_TTL_MAX },
                { "wait_ms", BODY_NUMBER, &holding->wait_ms, 0, WEB_WAIT_MS_MAX },
                { "lock_delay_ms", BODY_NUMBER, &holding->lock_delay_ms, 0, DLOCK_LOCK_DELAY_MAX },
                { "slots", BODY_SLOTS, &holding->slots, 0, 0 },
                { "also", BODY_NAMES, &holding->locks, 0, 0 },
                { "note", BODY_TEXT, holding->note, 0, DLOCK_NOTE_MAX },
                { 0 },
        };

        holding->ttl_ms = WEB_TTL_MS;
        if (!body_read(request, fields)) {
                holding_free(holding);
                return;
        }
        if (*holding->holder && !who_is_holder(holding->holder)) {
                server_problem(request, 400, "bad-field", "holder must have up to 40 letters, digits, '.', '_' and '-'.");
                holding_free(holding);
                return;
        }
        if (holding->locks.count > 1 && holding->slots > 1) {
                server_problem(request, 400, "bad-field", "slots is for a single lock: leave out slots or also.");
                holding_free(holding);
                return;
        }
        (void)who_holds(request->uid, holding->holder, holding->client);
        if (*holding->holder)
                begin(holding);
        else
                acquire(holding);
}

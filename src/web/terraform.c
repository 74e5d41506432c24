/* terraform.c - locks for the state of Terraform and OpenTofu, as their "http" backend asks for them.
 *
 * The lock is named after the state, as in "terraform/shop?env=prod", and held until it is unlocked, because Terraform renews nothing. Its note has the lock info,
 * so dlock-web on any host can tell who holds it.
 *
 * A lock that Terraform was not told of is released again (undo.c). Until it is told, the lock is a lease, which ends even if dlock-web ends before.
 * Terraform may only have lost the connection, and send its request again. Then the new request takes the place of the old one. */
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "web/cluster.h"
#include "web/lock_info.h"
#include "web/outcome.h"
#include "web/routes.h"
#include "web/who.h"

#define HOLDER "terraform"
#define PREFIX "terraform/"
/* Of the lease: longer than a request takes. */
#define TTL_MS 30000

struct state_lock {
        LIST_ENTRY(state_lock) link;
        struct server_request *request;      /* NULL: its client has left, or has its answer */
        struct cluster *cluster;
        struct cluster_call *call;
        uid_t uid;
        char lock[DLOCK_NAME_MAX + 2];       /* too long if the name is */
        size_t path_size;                    /* of the name without the query */
        char client[DLOCK_CLIENT_MAX + 1];   /* of the holder */
        char note[DLOCK_NOTE_MAX + 1];       /* lock info; "": none was sent */
        uint64_t token;                      /* once it is granted */
        bool unlocks;
};

static LIST_HEAD(, state_lock) states;

static void state_free(struct state_lock *state)
{
        LIST_REMOVE(state, link);
        free(state);
}

static void ask(struct state_lock *state, const char *client, const struct dlock_request *question, cluster_handler handler)
{
        int r = cluster_ask(state->cluster, client, question, handler, state, &state->call);

        if (r == 0)
                return;
        if (state->request)
                outcome_failed(state->request, r);
        state_free(state);
}

static struct state_lock *state_new(struct server_request *request, void (*gone)(struct server_request *request, void *context))
{
        struct state_lock *state = alloc_zeroed(1, sizeof(*state));

        state->request = request;
        state->cluster = request->cluster;
        state->uid = request->uid;
        (void)snprintf(state->lock, sizeof(state->lock), PREFIX "%s", request->name);
        state->path_size = strlen(state->lock);
        server_append_query(request, state->lock, sizeof(state->lock));
        (void)who_holds(request->uid, HOLDER, state->client);
        request->gone = gone;
        request->context = state;
        LIST_INSERT_HEAD(&states, state, link);
        return state;
}

/* False: the request is answered. */
static bool read_info(struct state_lock *state)
{
        if (lock_info_write(state->request->body, state->note))
                return true;
        server_problem(state->request, 400, "bad-json", "The body must be a lock info with an ID, as Terraform sends it.");
        state_free(state);
        return false;
}

static void answer(struct state_lock *state, unsigned status, struct json_object *object)
{
        server_json(state->request, status, object);
        state_free(state);
}

/* --- unlock --- */

static void on_unlocker_gone(struct server_request *request, void *context)
{
        struct state_lock *state = context;

        (void)request;
        (void)cluster_forget(state->call);
        state_free(state);
}

static void on_unlocked(const struct dlock_answer *unlocked, void *context)
{
        struct state_lock *state = context;

        if (unlocked->outcome == DLOCK_YES || unlocked->outcome == DLOCK_NO) {
                answer(state, 200, json_object_new_object());
                return;
        }
        outcome_answer(state->request, unlocked);
        state_free(state);
}

/* "terraform force-unlock" sends no lock info, and means any lock of its user. */
static void unlock(struct state_lock *state, const struct dlock_row *row)
{
        const struct dlock_request release = { .operation = DLOCK_OP_RELEASE, .lock = state->lock, .token = row->token };

        if (*state->note && !lock_info_is_same(state->note, row->note)) {
                answer(state, 409, lock_info_read(row, state->lock + strlen(PREFIX)));
        } else if (!who_owns(state->uid, row->owner)) {
                server_problem(state->request, 403, "not-yours", "Another user, or a user of another host, has locked this state.");
                state_free(state);
        } else {
                ask(state, row->owner, &release, on_unlocked);
        }
}

/* Version 1.0.0 left the query out of the name, and Terraform may have run during the upgrade. */
static void on_found_without_query(const struct dlock_answer *found, void *context)
{
        struct state_lock *state = context;

        if (found->outcome == DLOCK_YES && found->count > 0 && lock_info_is_same(state->note, found->rows->note))
                unlock(state, found->rows);
        else
                answer(state, 200, json_object_new_object());
}

static void on_found(const struct dlock_answer *found, void *context)
{
        struct state_lock *state = context;
        const struct dlock_request question = { .operation = DLOCK_OP_SHOW, .lock = state->lock };

        if (found->outcome == DLOCK_YES && found->count > 0) {
                unlock(state, found->rows);
        } else if (found->outcome == DLOCK_NO && state->lock[state->path_size]) {
                state->lock[state->path_size] = 0;
                ask(state, NULL, &question, on_found_without_query);
        } else if (found->outcome == DLOCK_NO) {
                answer(state, 200, json_object_new_object());
        } else {
                outcome_answer(state->request, found);
                state_free(state);
        }
}

void terraform_unlock(struct server_request *request)
{
        struct state_lock *state = state_new(request, on_unlocker_gone);
        const struct dlock_request question = { .operation = DLOCK_OP_SHOW, .lock = state->lock, .consistent = 1 };

        state->unlocks = true;
        if (request->body_size == 0 || read_info(state))
                ask(state, NULL, &question, on_found);
}

/* --- lock --- */

static void lock(struct state_lock *state);

/* Nobody hears the answer: its function gone may not have been called yet. */
static bool has_left(struct state_lock *state)
{
        if (state->request && server_has_left(state->request)) {
                server_problem(state->request, 503, "busy", "The client closed its connection before the answer.");
                state->request = NULL;
        }
        return !state->request;
}

static bool is_own(const struct state_lock *state, const struct dlock_row *row)
{
        return who_owns(state->uid, row->owner) && lock_info_is_same(state->note, row->note);
}

/* The request may have come again meanwhile. */
static void on_undone(bool is_undone, void *context)
{
        struct state_lock *state = context;

        if (is_undone && state->request) {
                lock(state);
        } else if (is_undone) {
                state_free(state);
        } else if (state->request) {
                outcome_answer_later(state->request, "unknown", "The cluster cannot tell yet whether an earlier request got the lock.");
                state->request = NULL;
        }
}

/* token 0: of the answer that is handled. */
static void undo(struct state_lock *state, const char *client, uint64_t token)
{
        cluster_undo(state->cluster, client, (const char *const[]){ state->lock, NULL }, token, on_undone, state);
}

static void on_kept(const struct dlock_answer *kept, void *context)
{
        struct state_lock *state = context;

        if (kept->outcome == DLOCK_YES && !has_left(state)) {
                answer(state, 200, json_object_new_object());
                return;
        }
        if (!has_left(state))
                outcome_answer_later(state->request, "unknown", *kept->reason ? kept->reason : "The lock was lost again.");
        state->request = NULL;
        undo(state, state->client, state->token);
}

/* Makes the lease a lock that lasts until it is released. */
static void keep(struct state_lock *state, uint64_t token)
{
        const struct dlock_request question = { .operation = DLOCK_OP_KEEP, .lock = state->lock, .token = token };

        state->token = token;
        ask(state, state->client, &question, on_kept);
}

/* If the lock is its own, the answer to an earlier request was lost. */
static void on_holder(const struct dlock_answer *holder, void *context)
{
        struct state_lock *state = context;
        const struct dlock_row *row = holder->outcome == DLOCK_YES && holder->count > 0 ? holder->rows : NULL;

        if (row && is_own(state, row)) {
                (void)snprintf(state->client, sizeof(state->client), "%s", row->owner);
                if (has_left(state))
                        undo(state, state->client, row->token);
                else
                        keep(state, row->token);
        } else if (has_left(state)) {
                on_undone(true, state);
        } else if (row) {
                answer(state, 423, lock_info_read(row, state->lock + strlen(PREFIX)));
        } else if (holder->outcome == DLOCK_NO) {
                outcome_answer_later(state->request, "busy", "The lock has just changed hands. Send the request again.");
                state_free(state);
        } else {
                outcome_answer(state->request, holder);
                state_free(state);
        }
}

static void on_locked(const struct dlock_answer *locked, void *context)
{
        struct state_lock *state = context;
        const struct dlock_request question = { .operation = DLOCK_OP_SHOW, .lock = state->lock, .consistent = 1 };

        if (has_left(state)) {
                undo(state, state->client, locked->outcome == DLOCK_YES ? locked->token : 0);
        } else if (locked->outcome == DLOCK_REJECTED && who_rename(state->client)) {
                lock(state);
        } else if (locked->outcome == DLOCK_YES) {
                keep(state, locked->token);
        } else if (locked->outcome == DLOCK_NO) {
                ask(state, NULL, &question, on_holder);
        } else {
                outcome_answer(state->request, locked);
                state->request = NULL;
                undo(state, state->client, 0);
        }
}

static void lock(struct state_lock *state)
{
        const struct dlock_request question = { .operation = DLOCK_OP_PREEMPT, .lock = state->lock, .ttl_ms = TTL_MS, .note = state->note };

        ask(state, state->client, &question, on_locked);
}

/* The lock may still be granted, so the answer of the cluster matters. */
static void on_locker_gone(struct server_request *request, void *context)
{
        struct state_lock *state = context;

        (void)request;
        state->request = NULL;
}

/* False: there is no earlier request for the same. */
static bool take_over(const struct state_lock *new)
{
        struct state_lock *state;

        LIST_FOREACH(state, &states, link)
                if (state != new && !state->unlocks && strcmp(state->lock, new->lock) == 0 && state->uid == new->uid &&
                    lock_info_is_same(state->note, new->note))
                        break;
        if (!state)
                return false;
        if (state->request)
                server_problem(state->request, 503, "busy", "The same request has come again.");
        state->request = new->request;
        state->request->context = state;
        return true;
}

void terraform_lock(struct server_request *request)
{
        struct state_lock *state = state_new(request, on_locker_gone);

        if (!read_info(state))
                return;
        if (take_over(state))
                state_free(state);
        else
                lock(state);
}

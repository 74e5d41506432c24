/* dispatch.c - what clients ask of this node, and what they are told: a request waits here for its answer, whoever gives that. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "dlockd/clients/backup.h"
#include "dlockd/clients/connection_internal.h"
#include "dlockd/clients/invite.h"
#include "dlockd/clients/outcome.h"
#include "dlockd/clients/page.h"
#include "net/owner.h"
#include "replica/entry.h"

#define DEADLINE_DEFAULT_MS 10000
/* How long who watches waits for this node to reach what the client has seen. */
#define BEHIND_MS 3000

/* The rows of the page that is asked for; 0: not a page. */
static size_t rows_of(const struct wire_request *request)
{
        return request && (request->type == WIRE_LIST || request->type == WIRE_HISTORY) ? request->limit : 0;
}

/* --- what a process leaves when it ends --- */

static bool binds(const struct waiting *waiting)
{
        return waiting->bound != 0 || waiting->wants;
}

void dispatch_gone(const struct connection *connection)
{
        const struct waiting *waiting;
        struct lock_request *pending;
        struct departed_id *ids;
        const struct principal principal = connection_principal(connection);
        size_t count = connection->waiter_count, asked = 0, known = 0;

        if (connection->pid == 0)
                return;
        TAILQ_FOREACH(waiting, &connection->waiting, link)
                count += binds(waiting);
        if (count == 0)
                return;
        ids = alloc_zeroed(count, sizeof(ids[0]));
        pending = alloc_zeroed(count, sizeof(pending[0]));
        for (; known < connection->waiter_count; known++)
                ids[known] = (struct departed_id){ .id = connection->waiters[known], .waits = true };
        TAILQ_FOREACH(waiting, &connection->waiting, link) {
                if (waiting->wants)
                        pending[asked++] = *waiting->wants;
                else if (waiting->bound != 0)
                        ids[known++] = (struct departed_id){ .id = waiting->bound, .waits = !waiting->of_session };
        }
        departed_look(connection->table->departed, &(struct departed_left){
                .pid = connection->pid,
                .principal = &principal,
                .ids = ids,
                .id_count = known,
                .pending = pending,
                .pending_count = asked,
        });
        free(ids);
        free(pending);
}

/* Between the word that it waits and its first question how it stands nothing of it is under way. */
static void remember_waiter(struct connection *connection, uint64_t id)
{
        ARRAY_RESERVE(connection->waiters, connection->waiter_capacity, connection->waiter_count + 1);
        connection->waiters[connection->waiter_count++] = id;
}

static void forget_waiter(struct connection *connection, uint64_t id)
{
        for (size_t i = 0; i < connection->waiter_count; i++)
                if (connection->waiters[i] == id) {
                        connection->waiters[i] = connection->waiters[--connection->waiter_count];
                        return;
                }
}

/* The request leaves its place in the user's share. */
static void count_out(struct connection *connection, struct waiting *waiting)
{
        waiting->counted_out = true;
        connection->table->waiting_count--;
        connection->user->waiting_count--;
        connection->waiting_count--;
}

void dispatch_forget(struct connection *connection, struct waiting *waiting)
{
        if (waiting->due)
                dispatch_leave_pages(connection, waiting);
        if (waiting->parked)
                watch_remove(connection->table->watch, &waiting->watcher);
        rules_forget(waiting);
        TAILQ_REMOVE(&connection->waiting, waiting, link);
        if (waiting->type == WIRE_WATCH) {
                connection->table->watches--;
                connection->user->watches--;
                connection->watches--;
        }
        if (waiting->type == WIRE_AWAIT && waiting->counted_out) {
                connection->table->awaits--;
                connection->user->awaits--;
                connection->awaits--;
        }
        if (!waiting->counted_out)
                count_out(connection, waiting);
        connection->waiting_rows -= rows_of(waiting->request);
        free(waiting->request);
        free(waiting->wants);
        free(waiting->code);
        free(waiting);
}

static void reply_outcome(struct connection *connection, uint64_t tag, enum wire_outcome outcome, const char *reason)
{
        struct wire_result result = { .tag = tag, .outcome = outcome, .leader_age_ms = -1 };

        (void)snprintf(result.reason, sizeof(result.reason), "%s", reason);
        wire_write_result(connection_out(connection), &result);
}

static struct waiting *add_waiting(struct connection *connection, const struct wire_request *request, bool keep)
{
        struct waiting *waiting = alloc_zeroed(1, sizeof(*waiting));

        waiting->connection = connection;
        waiting->tag = request->tag;
        waiting->type = request->type;
        if (keep) {
                waiting->request = alloc_zeroed(1, sizeof(*request));
                *waiting->request = *request;
        }
        TAILQ_INSERT_TAIL(&connection->waiting, waiting, link);
        connection->table->waiting_count++;
        connection->user->waiting_count++;
        connection->waiting_count++;
        connection->waiting_rows += rows_of(waiting->request);
        return waiting;
}

static struct replica_origin origin_of(const struct connection *connection, const struct waiting *waiting)
{
        return (struct replica_origin){ .connection = connection->id, .tag = (uint64_t)(uintptr_t)waiting };
}

static uint64_t deadline_of(const struct connection *connection, uint32_t deadline_ms)
{
        return connection->table->now + MIN(deadline_ms ? deadline_ms : (uint32_t)DEADLINE_DEFAULT_MS, (uint32_t)LIMIT_DEADLINE_MS);
}

/* Passes the request of an operator to the leader. */
static void ask_leader(struct waiting *waiting, const struct admin_request *admin, uint32_t deadline_ms)
{
        const struct connection *connection = waiting->connection;
        struct replica_origin origin = origin_of(connection, waiting);

        replica_admin(connection->table->daemon->replica, &origin, admin, deadline_of(connection, deadline_ms));
}

static const enum lock_change_kind kinds[] = {
        [WIRE_PREEMPT] = LOCK_CHANGE_PREEMPT,
        [WIRE_RELEASE] = LOCK_CHANGE_RELEASE,
        [WIRE_CANCEL] = LOCK_CHANGE_CANCEL,
        [WIRE_OPEN] = LOCK_CHANGE_OPEN,
        [WIRE_CLOSE] = LOCK_CHANGE_CLOSE,
        [WIRE_KEEP] = LOCK_CHANGE_KEEP,
        [WIRE_BREAK] = LOCK_CHANGE_BREAK,
        [WIRE_BEGIN] = LOCK_CHANGE_BEGIN,
        [WIRE_NOTE] = LOCK_CHANGE_NOTE,
        [WIRE_SET_STATE] = LOCK_CHANGE_STATE,
        [WIRE_RENEW] = LOCK_RENEW,
};

static const char not_an_operator[] = "permission denied: only root and the node's own user may do this, through the node's Unix socket";

/* Root, and the user of this node. Over TCP the kernel's answer may be about a proxy, which forwards for anybody. */
static bool is_operator(const struct connection *connection)
{
        struct sockaddr local = { .sa_family = AF_UNSPEC };
        socklen_t size = sizeof(local);
        uid_t uid;

        return getsockname(connection->stream.fd, &local, &size) == 0 && local.sa_family == AF_UNIX &&
               owner_of_peer(connection->stream.fd, &uid) == OWNER_LOCAL && (uid == 0 || uid == geteuid());
}

static void ask_change(struct connection *connection, const struct wire_request *request)
{
        struct lock_request change = { .kind = kinds[request->type], .fields = request->fields, .principal = connection_principal(connection) };
        struct replica_origin origin;
        struct waiting *waiting;

        if (change.client.size == 0)
                change.client = connection->client;
        if (change.client.size == 0) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, "missing client id: expected one in the hello, or a request there to assign one");
                return;
        }
        if (request->type != WIRE_RENEW && (change.seq == 0 || id128_is_null(change.handle))) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, "missing request id: expected a handle and a sequence number from 1");
                return;
        }
        if (lock_change_names_hold(change.kind) && change.token == 0) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, "missing token: expected the token of the hold, from its grant or from a check");
                return;
        }
        if (request->type == WIRE_BREAK && !is_operator(connection)) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, not_an_operator);
                return;
        }
        waiting = add_waiting(connection, request, false);
        if (connection->pid != 0 && request->type == WIRE_PREEMPT && request->wait) {
                waiting->wants = alloc_zeroed(1, sizeof(*waiting->wants));
                *waiting->wants = change;
        }
        if (request->type == WIRE_PREEMPT)
                change.asker = connection->asker;
        if (request->type == WIRE_PREEMPT && connection->table->rule_desk)
                rules_recall_name(connection, &change.asker);
        if (request->type == WIRE_RELEASE)
                forget_waiter(connection, request->token);
        origin = origin_of(connection, waiting);
        replica_request(connection->table->daemon->replica, &origin, &change, deadline_of(connection, request->deadline_ms));
}

static void count_await(struct connection *connection, struct waiting *waiting)
{
        count_out(connection, waiting);
        connection->table->awaits++;
        connection->user->awaits++;
        connection->awaits++;
}

static void ask_await(struct connection *connection, const struct wire_request *request)
{
        struct waiting *waiting = add_waiting(connection, request, false);
        struct replica_origin origin = origin_of(connection, waiting);
        bool too_many = connection->awaits == LIMIT_CONNECTION_AWAITS || connection->table->awaits == LIMIT_AWAITS ||
                        share_passes_half(connection, connection->user->awaits + 1, LIMIT_AWAITS);

        /* It is long in coming, and what keeps the wait alive must not stand behind it. One more than may be told soon how it stands. */
        if (!too_many)
                count_await(connection, waiting);
        forget_waiter(connection, request->token);
        if (connection->pid != 0 && (request->name.size > 0 || request->bound))
                waiting->bound = request->token;
        waiting->of_session = request->name.size == 0;
        replica_await(connection->table->daemon->replica, &origin, &request->name, request->token,
                      too_many ? connection->table->now : deadline_of(connection, request->deadline_ms));
}

static void ask_read(struct connection *connection, const struct wire_request *request)
{
        struct replica_origin origin = origin_of(connection, add_waiting(connection, request, true));

        replica_read(connection->table->daemon->replica, &origin, request->min_index, request->consistent, deadline_of(connection, request->deadline_ms));
}

static void refuse_watch(struct connection *connection, uint64_t tag, enum wire_outcome outcome, const char *reason)
{
        watch_refuse(connection->table->daemon, connection_out(connection), tag, outcome, reason);
}

/* W3: nobody is told what this node has not reached yet. One that does not catch up soon says so, and another can be asked. */
static void ask_watch(struct connection *connection, const struct wire_request *request)
{
        struct connection_table *table = connection->table;
        struct replica_origin origin;
        struct waiting *waiting;

        if (connection->watches == LIMIT_CONNECTION_WATCHES) {
                refuse_watch(connection, request->tag, WIRE_REJECTED, "too many watches on this connection: open another one");
                return;
        }
        if (table->watches == LIMIT_WATCHES) {
                refuse_watch(connection, request->tag, WIRE_UNKNOWN, "too many clients watch this node; try another");
                return;
        }
        if (share_passes_half(connection, connection->user->watches + 1, LIMIT_WATCHES)) {
                refuse_watch(connection, request->tag, WIRE_UNKNOWN,
                             "this user has half of the watches of this node, the maximum for one user; try another node");
                return;
        }
        waiting = add_waiting(connection, request, true);
        waiting->deadline = deadline_of(connection, request->deadline_ms);
        connection->watches++;
        table->watches++;
        connection->user->watches++;
        origin = origin_of(connection, waiting);
        replica_read(table->daemon->replica, &origin, request->after_index, false, MIN(waiting->deadline, table->now + BEHIND_MS));
}

/* A parked watch costs the node nothing, so the requests behind it go on. */
static void park_watch(struct connection *connection, struct waiting *waiting)
{
        waiting->parked = true;
        count_out(connection, waiting);
        watch_add(connection->table->watch, &connection->user->watchers, &waiting->watcher, waiting->request,
                  waiting->deadline);
        if (connection->backlog)
                (void)connection_out(connection);
}

static struct waiting *waiting_of(struct watcher *watcher)
{
        return (struct waiting *)(void *)((char *)watcher - offsetof(struct waiting, watcher));
}

/* Otherwise it waits like a page of a list, until the client has read more. */
static bool watch_has_room(struct watcher *watcher)
{
        struct waiting *waiting = waiting_of(watcher);

        if (flow_has_room(waiting->connection))
                return true;
        dispatch_queue_page(waiting);
        return false;
}

static struct bytes *out_of_watch(struct watcher *watcher)
{
        return connection_out(waiting_of(watcher)->connection);
}

static void watch_answered(struct watcher *watcher)
{
        struct waiting *waiting = waiting_of(watcher);

        waiting->parked = false;
        dispatch_forget(waiting->connection, waiting);
}

const struct watch_owner ask_watch_owner = { .has_room = watch_has_room, .out = out_of_watch, .answered = watch_answered };

/* What goes with the node, or stays behind it. */
static void look_at_removed(const struct daemon *daemon, struct waiting *waiting)
{
        const struct raft_configuration *configuration = raft_configuration(replica_raft(daemon->replica));
        const struct raft_member *member = raft_configuration_find_name(configuration, waiting->request->node);

        waiting->guest = member && member->guest;
        waiting->codes = member ? invite_count_of(daemon, member->id) : 0;
}

static void ask_admin(struct connection *connection, const struct wire_request *request)
{
        struct admin_request admin = { .kind = request->type == WIRE_TRANSFER ? ADMIN_TRANSFER : request->type == WIRE_REMOVE ? ADMIN_REMOVE : ADMIN_CANCEL_INVITE,
                                       .by = connection_principal(connection) };
        struct waiting *waiting;

        if (!is_operator(connection)) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, not_an_operator);
                return;
        }
        memcpy(admin.name, request->node, sizeof(admin.name));
        waiting = add_waiting(connection, request, true);
        if (request->type == WIRE_REMOVE)
                look_at_removed(connection->table->daemon, waiting);
        ask_leader(waiting, &admin, request->deadline_ms);
}

static void ask_eviction(struct connection *connection, const struct wire_request *request)
{
        struct admin_request admin = { .kind = ADMIN_EVICT, .evicted = request->user, .by = connection_principal(connection),
                                       .holder_size = request->holder.size };

        if (!is_operator(connection)) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, not_an_operator);
                return;
        }
        memcpy(admin.holder, request->holder.data, request->holder.size);
        ask_leader(add_waiting(connection, request, false), &admin, request->deadline_ms);
}

/* Everybody may ask: the leader looks whose grant it was. */
static void ask_reset_period(struct connection *connection, const struct wire_request *request)
{
        struct admin_request admin = { .kind = ADMIN_RESET_PERIOD, .lock = request->name, .token = request->token,
                                       .is_operator = is_operator(connection), .by = connection_principal(connection), .holder_size = request->holder.size };

        if (request->holder.size > 0)
                memcpy(admin.holder, request->holder.data, request->holder.size);
        ask_leader(add_waiting(connection, request, false), &admin, request->deadline_ms);
}

static void reject_piece(struct connection *connection, uint64_t tag, enum wire_outcome outcome, const char *reason)
{
        struct wire_piece piece = { .tag = tag, .outcome = outcome, .leader_age_ms = -1 };

        (void)snprintf(piece.reason, sizeof(piece.reason), "%s", reason);
        wire_write_piece(connection_out(connection), &piece);
}

static void ask_invite(struct connection *connection, const struct wire_request *request)
{
        struct admin_request admin = { .kind = ADMIN_INVITE, .by = connection_principal(connection) };
        const struct daemon *daemon = connection->table->daemon;
        char words[LIMIT_REASON_BYTES + 1];
        const char *problem = is_operator(connection) ? invite_problem(daemon, request, words) : not_an_operator;
        struct waiting *waiting;

        if (problem) {
                reject_piece(connection, request->tag, WIRE_REJECTED, problem);
                return;
        }
        waiting = add_waiting(connection, request, false);
        waiting->code = alloc_zeroed(1, sizeof(*waiting->code));
        invite_make(daemon, request, waiting->code, &admin.invite);
        ask_leader(waiting, &admin, request->deadline_ms);
}

static void answer_invite(struct connection *connection, const struct waiting *waiting, enum admin_outcome outcome)
{
        struct wire_result result;

        outcome_of_admin(outcome, &result);
        if (result.outcome == WIRE_YES)
                invite_write(connection->table->daemon, connection_out(connection), waiting->tag, waiting->code);
        else
                reject_piece(connection, waiting->tag, result.outcome, result.reason);
}

/* Why the client cannot change this rule. NULL: it may. */
static const char *rule_problem(const struct connection *connection, const struct wire_request *request)
{
        const struct replica *replica = connection->table->daemon->replica;
        char tag[PRINCIPAL_TAG_BYTES];

        if (!is_operator(connection))
                return not_an_operator;
        if (replica_guest_tag(replica, tag))
                return "this host is a guest of the cluster: run the command on a member that is no guest";
        return rule_is_reserved(request->name.text) ? "names below " RULE_RESERVED " belong to root, and no rule changes that" : NULL;
}

static void ask_set_rule(struct connection *connection, const struct wire_request *request)
{
        struct admin_request admin = { .kind = ADMIN_RULE, .lock = request->name, .by = connection_principal(connection) };
        const char *problem = rule_problem(connection, request);

        if (problem) {
                reply_outcome(connection, request->tag, WIRE_REJECTED, problem);
                return;
        }
        wire_request_who(request, admin.who);
        ask_leader(add_waiting(connection, request, false), &admin, request->deadline_ms);
}

/* A preview is a consistent read, so that it includes every grant so far. */
static void ask_about_rules(struct connection *connection, const struct wire_request *request)
{
        bool previews = request->type == WIRE_PREVIEW;
        const char *problem = previews ? rule_problem(connection, request) : NULL;
        struct replica_origin origin;
        struct waiting *waiting;

        if (problem) {
                reject_piece(connection, request->tag, WIRE_REJECTED, problem);
                return;
        }
        waiting = add_waiting(connection, request, true);
        waiting->deadline = deadline_of(connection, request->deadline_ms);
        if (previews)
                rules_prepare_preview(waiting, request);
        origin = origin_of(connection, waiting);
        replica_read(connection->table->daemon->replica, &origin, request->min_index, request->consistent || previews, waiting->deadline);
}

/* is_fresh: the table is as new as the request demands. */
static void answer_about_rules(struct connection *connection, struct waiting *waiting, bool is_fresh)
{
        const struct daemon *daemon = connection->table->daemon;
        struct wire_result old;

        outcome_of_admin(ADMIN_OLD_MEMBER, &old);
        if (!is_fresh && waiting->type == WIRE_TEST_RULE) {
                reply_outcome(connection, waiting->tag, WIRE_UNKNOWN, page_why_not(daemon, waiting->request->consistent));
        } else if (!is_fresh) {
                reject_piece(connection, waiting->tag, WIRE_UNKNOWN, page_why_not(daemon, waiting->type == WIRE_PREVIEW || waiting->request->consistent));
        } else if (waiting->type == WIRE_RULES) {
                rules_write(daemon, connection_out(connection), waiting->request);
        } else if (waiting->type == WIRE_TEST_RULE) {
                rules_test(waiting);
                return;
        } else if (replica_members(daemon->replica)->level < LEVEL_RULES) {
                reject_piece(connection, waiting->tag, old.outcome, old.reason);
        } else {
                rules_read_log(waiting);
                return;
        }
        dispatch_forget(connection, waiting);
}

/* First the state is to be as new as what the client has seen. */
static void ask_backup(struct connection *connection, const struct wire_request *request)
{
        struct daemon *daemon = connection->table->daemon;
        struct waiting *waiting;

        if (!is_operator(connection)) {
                reject_piece(connection, request->tag, WIRE_REJECTED, not_an_operator);
        } else if (request->backup == 0 && !backup_begin(daemon, connection->id)) {
                reject_piece(connection, request->tag, WIRE_UNKNOWN, "this node is busy with other backups: try again later, or use another node");
        } else if (request->backup == 0) {
                connection->backup = true;
                ask_read(connection, request);
        } else {
                waiting = add_waiting(connection, request, false);
                if (backup_read(daemon, connection->id, request, (uint64_t)(uintptr_t)waiting))
                        return;
                dispatch_forget(connection, waiting);
                reject_piece(connection, request->tag, WIRE_REJECTED, "this backup no longer exists on the node: start a new one");
        }
}

static void no_backup(struct connection *connection, const struct waiting *waiting)
{
        struct daemon *daemon = connection->table->daemon;

        backup_forget(daemon, connection->id);
        reject_piece(connection, waiting->tag, WIRE_UNKNOWN, page_why_not(daemon, false));
}

/* False: the connection is to be closed. */
bool dispatch_request(struct connection *connection, const struct wire_frame *frame)
{
        struct wire_request request;

        if (!wire_read_request(frame, &request))
                return false;
        connection->table->daemon->metrics.requests++;
        request.version = connection->version;
        host_name_holder(connection, &request);
        switch (request.type) {
        case WIRE_PREEMPT:
        case WIRE_RELEASE:
        case WIRE_CANCEL:
        case WIRE_KEEP:
        case WIRE_BREAK:
        case WIRE_BEGIN:
        case WIRE_NOTE:
        case WIRE_SET_STATE:
        case WIRE_OPEN:
        case WIRE_CLOSE:
        case WIRE_RENEW:
                ask_change(connection, &request);
                return true;
        case WIRE_AWAIT:
                ask_await(connection, &request);
                return true;
        case WIRE_TRANSFER:
        case WIRE_REMOVE:
        case WIRE_CANCEL_INVITE:
                ask_admin(connection, &request);
                return true;
        case WIRE_EVICT:
                ask_eviction(connection, &request);
                return true;
        case WIRE_RESET_PERIOD:
                ask_reset_period(connection, &request);
                return true;
        case WIRE_INVITE:
                ask_invite(connection, &request);
                return true;
        case WIRE_SET_RULE:
                ask_set_rule(connection, &request);
                return true;
        case WIRE_RULES:
        case WIRE_PREVIEW:
        case WIRE_TEST_RULE:
                ask_about_rules(connection, &request);
                return true;
        case WIRE_INVITES:
                if (is_operator(connection))
                        ask_read(connection, &request);
                else
                        reject_piece(connection, request.tag, WIRE_REJECTED, not_an_operator);
                return true;
        case WIRE_LINKS:
                page_write_links(connection->table->daemon, connection_out(connection), request.tag);
                return true;
        case WIRE_METRICS:
                metrics_write(connection->table->daemon, connection_out(connection), request.tag);
                return true;
        case WIRE_MEMBERS:
                page_write_members(connection->table->daemon, connection_out(connection), request.tag);
                return true;
        case WIRE_CHECK:
        case WIRE_SHOW:
        case WIRE_QUEUE:
        case WIRE_LIST:
        case WIRE_HISTORY:
        case WIRE_JOBS:
                ask_read(connection, &request);
                return true;
        case WIRE_WATCH:
                ask_watch(connection, &request);
                return true;
        case WIRE_BACKUP:
                ask_backup(connection, &request);
                return true;
        case WIRE_STATUS:
                page_write_status(connection->table->daemon, connection_out(connection), request.tag);
                return true;
        case WIRE_HELLO:
        case WIRE_WELCOME:
        case WIRE_REFUSAL:
        case WIRE_RESULT:
        case WIRE_ROWS:
        case WIRE_EVENTS:
        case WIRE_STATE:
        case WIRE_PIECE:
        case WIRE_ROSTER:
        case WIRE_CHANGES:
                return false;
        }
        return false;
}

/* --- answers --- */

static void answer_assigned(struct connection *connection, const struct replica_answer *answer)
{
        struct wire_result result;

        connection->assigning = false;
        if (answer->outcome != LOCK_YES) {
                outcome_of_change(connection->table->daemon, WIRE_HELLO, answer, &result);
                connection_refuse(connection, WIRE_REFUSAL_BUSY, result.reason);
                return;
        }
        connection->client = answer->owner;
        connection_welcome(connection);
}

static void send_result(struct connection *connection, const struct waiting *waiting, struct wire_result *result)
{
        result->tag = waiting->tag;
        wire_write_result(connection_out(connection), result);
}

static void answer_change(struct connection *connection, const struct waiting *waiting, const struct replica_answer *answer)
{
        struct wire_result result;

        outcome_of_change(connection->table->daemon, waiting->type, answer, &result);
        connection->table->daemon->metrics.answers[answer->outcome]++;
        if (waiting->wants && answer->outcome == LOCK_WAITING && connection->waiter_count < LIMIT_CONNECTION_AWAITS)
                remember_waiter(connection, answer->token);
        send_result(connection, waiting, &result);
}

static bool has_rows(enum wire_type type)
{
        return type == WIRE_LIST || type == WIRE_SHOW || type == WIRE_QUEUE || type == WIRE_HISTORY ||
               type == WIRE_JOBS;
}

static void answer_admin(struct connection *connection, const struct waiting *waiting, const struct replica_answer *answer)
{
        struct wire_result result;

        outcome_of_admin(answer->admin, &result);
        result.holders = result.outcome == WIRE_YES && waiting->guest;
        if (result.outcome == WIRE_YES && waiting->codes > 0)
                (void)snprintf(result.reason, sizeof(result.reason), "%u code%s that %s made there %s cancelled", waiting->codes, waiting->codes == 1 ? "" : "s",
                               waiting->codes == 1 ? "was" : "were", waiting->codes == 1 ? "is" : "are");
        send_result(connection, waiting, &result);
}

void connection_answer(struct connection_table *table, const struct replica_answer *answer)
{
        struct connection *connection = connection_find(table, answer->origin.connection);
        struct waiting *waiting = (struct waiting *)(uintptr_t)answer->origin.tag;

        if (answer->origin.connection == DEPARTED_ORIGIN)
                departed_answer(table->departed, answer);
        if (!connection)
                return;
        if (!waiting) {
                answer_assigned(connection, answer);
                return;
        }
        if (answer->kind == REPLICA_ANSWER_NAME) {
                rules_name_user(waiting);
                return;
        }
        if (waiting->type == WIRE_RULES || waiting->type == WIRE_PREVIEW || waiting->type == WIRE_TEST_RULE) {
                answer_about_rules(connection, waiting, answer->outcome == LOCK_YES);
                return;
        }
        if (answer->kind == REPLICA_ANSWER_READ && has_rows(waiting->type)) {
                waiting->fresh = answer->outcome == LOCK_YES;
                dispatch_queue_page(waiting);
                return;
        }
        if (answer->kind == REPLICA_ANSWER_READ && waiting->type == WIRE_WATCH && answer->outcome == LOCK_YES) {
                park_watch(connection, waiting);
                return;
        }
        if (answer->kind == REPLICA_ANSWER_READ && waiting->type == WIRE_BACKUP && answer->outcome == LOCK_YES) {
                backup_make(table->daemon, connection->id, (uint64_t)(uintptr_t)waiting);
                return;                      /* it waits for the store now */
        }
        if (answer->kind == REPLICA_ANSWER_CHANGE)
                answer_change(connection, waiting, answer);
        else if (waiting->type == WIRE_BACKUP)
                no_backup(connection, waiting);
        else if (waiting->type == WIRE_INVITES && answer->outcome == LOCK_YES)
                invite_write_list(table->daemon, connection_out(connection), waiting->tag);
        else if (waiting->type == WIRE_INVITES)
                reject_piece(connection, waiting->tag, WIRE_UNKNOWN, page_why_not(table->daemon, false));
        else if (waiting->type == WIRE_INVITE)
                answer_invite(connection, waiting, answer->admin);
        else if (waiting->type == WIRE_WATCH)
                refuse_watch(connection, waiting->tag, WIRE_UNKNOWN, page_why_not(table->daemon, false));
        else if (answer->kind == REPLICA_ANSWER_ADMIN)
                answer_admin(connection, waiting, answer);
        else
                page_write_read(table->daemon, connection_out(connection), waiting->request, answer->outcome == LOCK_YES);
        dispatch_forget(connection, waiting);
}

void connection_backup(struct connection_table *table, const struct read_request *request, const struct store_event *event, const char *why)
{
        struct waiting *waiting = (struct waiting *)(uintptr_t)request->tag;
        struct connection *connection;
        struct wire_piece piece;

        if (!backup_piece(table->daemon, request, event, why, &piece))
                return;                      /* the backup ended with its connection */
        connection = connection_find(table, request->connection);
        assert(connection);
        piece.tag = waiting->tag;
        wire_write_piece(connection_out(connection), &piece);
        dispatch_forget(connection, waiting);
        daemon_want_turn(table->daemon);
}

/* told.c - whether what clients were told is true of what was committed. */
#include "history.h"
#include "lock/decide.h"
#include "proof.h"

static bool is_asked_by(const struct raft_entry *entry, const struct lock_request *request, struct lock_change *ret_change)
{
        return entry && lock_change_exists(entry->kind) && lock_change_get(entry->kind, entry->body, entry->size, ret_change) &&
               id128_equal(ret_change->handle, request->handle) && ret_change->seq == request->seq && lock_name_equal(&ret_change->name, &request->name);
}

static const struct raft_entry *entry_at(const struct sim *sim, uint64_t index)
{
        return index <= sim->committed_last ? sim->committed[index] : NULL;
}

/* W: the client is in the queue as the waiter that its request made, and holds or held the lock under the reported token. */
static bool was_granted_to(const struct sim *sim, unsigned lock, uint64_t token, uint64_t waiter)
{
        const struct holding *holder = history_hold_at(sim->history, lock, token, token);

        return holder && holder->index == token && holder->waiter == waiter;
}

/* A yes to who was ready to wait: at once. */
static bool is_yes_to_waiter(const struct sim *sim, const struct lock_request *request, const struct replica_answer *answer)
{
        unsigned lock = history_lock_of(&request->name);
        const struct holding *holder = history_hold_at(sim->history, lock, answer->token, answer->token);
        struct lock_change change;

        return answer->token != 0 && holder && holder->waiter != 0 && holder->waiter == answer->token && was_granted_to(sim, lock, answer->token, holder->waiter) &&
               answer->index >= answer->token && is_asked_by(entry_at(sim, holder->waiter), request, &change);
}

static void check_waiting(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        const struct lock_request *request = client->request.kind == LOCK_CHANGE_CANCEL ? &client->was : &client->request;
        struct lock_change change;

        if (!request->wait || !is_asked_by(entry_at(sim, answer->token), request, &change) || change.kind != LOCK_CHANGE_WAIT)
                sim_fail(sim, "client %u was told that it waits as %" PRIu64 ", and does not", client->number, answer->token);
}

static void check_reentered(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        const struct holding *holder = history_hold_at(sim->history, history_lock_of(&client->request.name), answer->index, answer->token);

        if (!holder || answer->token == 0 || holder->slots != client->request.slots || holder->session != client->request.session || client->request.session == 0)
                sim_fail(sim, "client %u was told that its session has the lock already at %" PRIu64 ", and it has not", client->number, answer->index);
}

/* What a node says of a wait. */
void history_waited(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        unsigned lock = history_lock_of(&client->request.name);

        if (answer->outcome == LOCK_YES && !was_granted_to(sim, lock, answer->token, client->wait.id))
                sim_fail(sim, "client %u was told that it has got the lock under token %" PRIu64 ", and has not", client->number, answer->token);
        if (answer->outcome == LOCK_NO_SESSION)
                for (size_t i = 0; i < sim->history->queued[lock]; i++)
                        if (sim->history->queue[lock][i].id == client->wait.id)
                                sim_fail(sim, "client %u was told that it waits no more as %" PRIu64 ", and it does", client->number, client->wait.id);
        if (answer->index > sim->committed_last)
                sim_fail(sim, "client %u was told of its wait as of %" PRIu64 ", which is not committed", client->number, answer->index);
        sim->acked = MAX(sim->acked, answer->index);
}

static void check_yes(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        const struct lock_request *request = &client->request;
        enum lock_change_kind kind = request->kind == LOCK_CHANGE_CANCEL && answer->token != 0 ? client->was.kind : request->kind;
        const struct raft_entry *entry = answer->index <= sim->committed_last ? sim->committed[answer->index] : NULL;
        struct lock_change change;

        if (client->request.wait && kind == request->kind && is_yes_to_waiter(sim, request, answer))
                return;
        if (kind == LOCK_CHANGE_RELEASE && entry && entry->kind == LOCK_CHANGE_LEAVE)
                kind = LOCK_CHANGE_LEAVE;
        if (request->kind == LOCK_CHANGE_CANCEL && answer->token != 0 && client->was.wait && is_yes_to_waiter(sim, request, answer))
                return;
        if (!entry || (int)entry->kind != (int)kind || !lock_change_get(kind, entry->body, entry->size, &change) ||
            !id128_equal(change.handle, request->handle) || change.seq != request->seq || !lock_name_equal(&change.name, &request->name))
                sim_fail(sim, "client %u was told yes at %" PRIu64 ", where something else is committed", client->number, answer->index);
        /* What happened after it asked stands behind what others had been told by then. */
        if (answer->index <= client->acked_before && request->kind != LOCK_CHANGE_CANCEL)
                sim_fail(sim, "client %u was told yes at %" PRIu64 ", when %" PRIu64 " had been answered before it asked", client->number, answer->index,
                         client->acked_before);
        if ((kind == LOCK_CHANGE_PREEMPT || kind == LOCK_CHANGE_OPEN) && answer->token != answer->index)
                sim_fail(sim, "client %u was given token %" PRIu64 " for the grant at %" PRIu64, client->number, answer->token, answer->index);
        if (!principal_equal(change.web.size > 0 ? &change.web : &change.principal, &request->principal))
                sim_fail(sim, "the principal of client %u was not the one in the log", client->number);
        if (request->asker.is_web && client->copies == 1 && principal_uid(change.principal.text) != SIM_WEB_UID)
                sim_fail(sim, "G8: client %u has asked over HTTP, and gets its lock as %s", client->number, change.principal.text);
}

/* Of those who have it then; or, when nobody has it, of nobody. */
static bool names_an_owner(const struct sim *sim, unsigned lock, const struct replica_answer *answer)
{
        return answer->owner.size == 0 ? !history_hold_at(sim->history, lock, answer->index, 0) : history_holds_at(sim->history, lock, answer->index, answer->owner.text);
}

/* The hold of one of the requested locks that an answer names. One entry can grant several locks, which then have the same token; the owner
 * tells them apart. */
static const struct holding *named_hold(const struct sim *sim, const struct lock_request *request, uint64_t index, uint64_t token, const char *owner)
{
        unsigned locks = history_locks_of(&request->name, request->further);
        const struct holding *holding, *named = NULL;

        for (unsigned lock = 0; lock < SIM_LOCKS; lock++)
                if (locks & 1u << lock && (holding = history_hold_at(sim->history, lock, index, token)) && (!named || strcmp(holding->owner, owner) == 0))
                        named = holding;
        return named;
}

static bool some_are_free(const struct sim *sim, const struct lock_request *request, uint64_t index)
{
        unsigned locks = history_locks_of(&request->name, request->further);

        for (unsigned lock = 0; lock < SIM_LOCKS; lock++)
                if (locks & 1u << lock && !history_hold_at(sim->history, lock, index, 0))
                        return true;
        return false;
}

static void check_refused_at(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        const struct lock_request *request = &client->request;
        unsigned lock = history_lock_of(&request->name);
        const struct holding *named = answer->token != 0 ? named_hold(sim, request, answer->index, answer->token, answer->owner.text) : NULL;
        const struct holding *meant = request->token != 0 ? history_hold_at(sim->history, lock, answer->index, request->token) : NULL;
        bool truth;

        if (named && named->session != 0 && sim->history->ended[named->session] != 0 && sim->history->ended[named->session] <= answer->index)
                sim_fail(sim, "client %u was refused at %" PRIu64 " for a lock of session %" PRIu64 ", which has ended", client->number, answer->index, named->session);
        if (answer->outcome == LOCK_HELD)
                truth = request->kind == LOCK_CHANGE_PREEMPT && (named ? strcmp(named->owner, answer->owner.text) == 0 : answer->owner.size == 0 && some_are_free(sim, request, answer->index));
        else if (request->kind == LOCK_CHANGE_BREAK)
                truth = !meant && names_an_owner(sim, lock, answer);
        else
                truth = !(meant && strcmp(meant->owner, request->client.text) == 0) && lock_change_names_hold(request->kind) &&
                        names_an_owner(sim, lock, answer);
        if (!truth)
                sim_fail(sim, "client %u was refused with owner '%s' at %" PRIu64 " and token %" PRIu64 ", which is not so", client->number, answer->owner.text, answer->index,
                         answer->token);
}

/* A holder used up the period, and less than that has passed since, by the age of the cluster as of the entry that the answer rests on. Nobody has the lock
 * then, unless the client was ready to wait, or has it. */
static void check_too_soon(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        unsigned lock = history_lock_of(&client->request.name);
        const struct holding *last = answer->token <= sim->committed_last ? history_hold_at(sim->history, lock, answer->token, answer->token) : NULL;
        const struct raft_entry *begun = last ? sim->committed[last->begun] : NULL, *rest = answer->index <= sim->committed_last ? sim->committed[answer->index] : NULL;
        uint64_t period_ms = client->request.period_ms & ~PERIOD_AT_BEGIN, since;

        if (!begun || !rest || strcmp(last->owner, answer->owner.text) != 0 || (last->reset != 0 && last->reset <= answer->index))
                sim_fail(sim, "client %u was told that it comes too soon after %" PRIu64 ", which used up no period", client->number, answer->token);
        since = rest->index > begun->index ? sim->history->ages[rest->index] - sim->history->ages[begun->index] : 0;
        if (client->request.kind == LOCK_CHANGE_BEGIN && (client->request.run & RUN_ONCE_FOR))
                return;
        if (period_ms == 0 || since >= period_ms)
                sim_fail(sim, "client %u was told that it comes too soon, %" PRIu64 " ms after %" PRIu64, client->number, since, answer->token);
        if (client->request.kind == LOCK_CHANGE_PREEMPT && !client->request.wait && !history_has_room(sim->history, lock, answer->index, client->request.slots))
                sim_fail(sim, "client %u was told that it comes too soon, where somebody has the lock", client->number);
}

/* L1: its last hold was lost, in a session that asked for a delay, and of that something is left, by cluster time as of the entry that it rests on. */
static void check_delayed(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        unsigned locks = history_locks_of(&client->request.name, client->request.further);
        const struct holding *lost = named_hold(sim, &client->request, answer->token, answer->token, answer->owner.text);
        bool has_all = true;
        const struct raft_entry *rest = answer->index <= sim->committed_last ? sim->committed[answer->index] : NULL;

        for (unsigned lock = 0; lock < SIM_LOCKS; lock++)
                if (locks & 1u << lock)
                        has_all = has_all && history_has_room(sim->history, lock, answer->index, client->request.slots);
        if (client->request.kind != LOCK_CHANGE_PREEMPT || !has_all || client->request.wait)
                sim_fail(sim, "client %u was told of a lock-delay at %" PRIu64 ", where somebody has the lock, or it was to wait", client->number, answer->index);
        if (!lost || answer->token == 0 || strcmp(lost->owner, answer->owner.text) != 0 || sim->history->delays[lost->session] == 0 || !rest ||
            rest->cluster_ms >= answer->until_cluster_ms)
                sim_fail(sim, "client %u was told at %" PRIu64 " of a lock-delay after token %" PRIu64 " until %" PRIu64 ", and there is none", client->number,
                         answer->index, answer->token, answer->until_cluster_ms);
}

/* Nothing is held in a lease. */
static bool is_of_lease(const struct sim *sim, const struct lock_request *request)
{
        struct lock_session_view view;

        return request->kind == LOCK_CHANGE_PREEMPT && lock_table_find_session(sim->truth, request->session, &view) && view.lease;
}

static void check_no(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        uint64_t handle = history_handle_of(client->request.handle);

        /* Of several copies one may have been refused before, and its answer come after, another is accepted: it will cancel. */
        if (client->copies <= 1 && sim->history->handles[handle].accepted >= client->request.seq)
                sim_fail(sim, "client %u was refused, but its request %" PRIu64 ":%" PRIu64 " had happened", client->number, handle, client->request.seq);
        if (answer->index < client->acked_before)
                sim_fail(sim, "client %u was refused as of %" PRIu64 ", when %" PRIu64 " had been answered before it asked", client->number, answer->index,
                         client->acked_before);
        if (answer->index > sim->committed_last)
                sim_fail(sim, "client %u was refused as of %" PRIu64 ", which is not committed", client->number, answer->index);
        /* A node refuses a foreign user of a guest without looking at its table. */
        if (answer->outcome != LOCK_FOREIGN_CLIENT)
                proof_watch_answer(sim, "a refused request", client->asked_at);
        if (answer->outcome == LOCK_NO_SESSION && !is_of_lease(sim, &client->request))
                history_has_ended(sim, client, client->request.session);
        if (answer->outcome == LOCK_TOO_SOON)
                check_too_soon(sim, client, answer);
        if (answer->outcome == LOCK_DELAYED)
                check_delayed(sim, client, answer);
        if (answer->outcome == LOCK_HELD || answer->outcome == LOCK_NOT_OWNER)
                check_refused_at(sim, client, answer);
}

void history_asked(struct sim *sim, const struct sim_client *client)
{
        uint64_t handle = history_handle_of(client->request.handle);

        if (client->is_read || client->request.kind != LOCK_CHANGE_RELEASE)
                return;
        sim->history->handles[handle].release = client->request.seq;
        sim->history->handles[handle].token = client->request.token;
}

void history_refused(struct sim *sim, const struct sim_client *client)
{
        uint64_t handle = history_handle_of(client->request.handle);

        if (sim->history->handles[handle].accepted >= client->request.seq)
                sim_fail(sim, "client %u was refused for good, but its request %" PRIu64 ":%" PRIu64 " had happened", client->number, handle,
                         client->request.seq);
        sim->history->handles[handle].refused = client->request.seq;
}

uint64_t history_token(const struct sim *sim, unsigned lock)
{
        const struct holding *holder = history_hold_at(sim->history, lock, sim->committed_last, 0);

        return holder ? holder->token : 0;
}

bool history_owns(const struct sim *sim, unsigned lock, const struct sim_client *client)
{
        const struct holding *holding;

        for (size_t at = 0; (holding = history_next_at(sim->history, lock, sim->committed_last, &at));)
                if (sim_client_number(holding->owner) == client->number)
                        return true;
        return false;
}

size_t history_holders(const struct sim *sim, unsigned lock)
{
        size_t count = 0;

        for (size_t at = 0; history_next_at(sim->history, lock, sim->committed_last, &at);)
                count++;
        return count;
}

bool history_session_lives(const struct sim *sim, const struct sim_client *client, uint64_t session)
{
        struct lock_session_view view;

        return lock_table_find_session(sim->truth, session, &view) && !view.ended && !view.broken && sim_client_number(view.client) == client->number;
}

/* What has ended does not come back, so it has at any later time. */
void history_has_ended(struct sim *sim, const struct sim_client *client, uint64_t session)
{
        if (history_session_lives(sim, client, session))
                sim_fail(sim, "client %u was told that session %" PRIu64 " has ended, and it has not", client->number, session);
}

/* A run has no more of anything than entries. */
static void check_full(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        uint64_t limit = answer->token & (LOCK_LIMIT_OF_USER - 1);

        if (limit == LOCK_LIMIT_JOBS ? LIMIT_JOBS / LIMIT_USERS > SIM_LOCKS
                                     : lock_limit_most((enum lock_limit)limit, answer->token != limit) > SIM_ENTRIES)
                sim_fail(sim, "client %u was told that limit %" PRIu64 " is reached, and it cannot be", client->number, limit);
}

static void check_principal(struct sim *sim, const struct sim_client *client, const struct replica_answer *answer)
{
        const struct lock_request *request = &client->request;
        uint64_t index = MIN(answer->index, sim->committed_last);
        const unsigned number = sim_client_number(request->client.text);
        const char own = request->principal.text[request->principal.size - 1];
        char first = number < SIM_CLIENTS ? sim->history->users[number][index] : own;

        if (answer->outcome == LOCK_FOREIGN_CLIENT && first == own)
                sim_fail(sim, "client %u may not use an id that is its own", client->number);
        if (answer->outcome != LOCK_YES)
                return;
        /* F14: anybody may cancel under a transient id, and the entry of a request may have made the table forget it. */
        if (sim->has_holder_ids && first == 0)
                first = sim->history->users[number][index - 1];
        if (sim->has_holder_ids && (first == 0 || request->kind == LOCK_CHANGE_CANCEL))
                return;
        if (first != own && (first != 0 || request->kind != LOCK_CHANGE_BREAK))
                sim_fail(sim, "client %u used the id of another", client->number);
}

void history_answer(struct sim *sim, struct sim_client *client, const struct replica_answer *answer)
{
        check_principal(sim, client, answer);
        switch (answer->outcome) {
        case LOCK_YES:
                check_yes(sim, client, answer);
                break;
        case LOCK_HELD:
        case LOCK_NOT_OWNER:
        case LOCK_FOREIGN_CLIENT:
        case LOCK_NO_SESSION:
        case LOCK_TOO_SOON:
        case LOCK_DELAYED:
                check_no(sim, client, answer);
                break;
        case LOCK_WAITING:
                check_waiting(sim, client, answer);
                break;
        case LOCK_NOT_ALONE:
                check_no(sim, client, answer);
                break;
        case LOCK_REENTERED:
                check_reentered(sim, client, answer);
                check_no(sim, client, answer);
                break;
        case LOCK_FULL:
                check_full(sim, client, answer);
                check_no(sim, client, answer);
                break;
        case LOCK_FORBIDDEN:
                check_no(sim, client, answer);
                rules_check_refusal(sim, client, answer);
                break;
        case LOCK_QUIET:
                sim_fail(sim, "client %u was told that the cluster began anew", client->number);
        case LOCK_GUEST:
        case LOCK_OLD_MEMBER:
        case LOCK_NAMELESS: case LOCK_FOREIGN_JOB: case LOCK_OTHER_LEASE:
        case LOCK_UNKNOWN:
        case LOCK_NO_LEADER:
        case LOCK_LATER:
                return;
        case LOCK_OTHER_TTL:
                sim_fail(sim, "client %u was told that its session lives for another time", client->number);
        case LOCK_ENDED:
        case LOCK_BROKEN:
                sim_fail(sim, "client %u was told what only those are told who listen", client->number);
        case LOCK_NOT_LEADER:
        case LOCK_ACCEPTED:
        case LOCK_REPEATED:
        case LOCK_RENEWED:
                sim_fail(sim, "client %u was told what nodes tell each other", client->number);
        }
        sim->acked = MAX(sim->acked, answer->index);
}

void history_read(struct sim *sim, struct sim_node *node, struct sim_client *client, const struct replica_answer *answer)
{
        unsigned lock = history_lock_of(&client->request.name);
        const struct holding *holder = history_hold_at(sim->history, lock, answer->index, 0), *own;
        struct lock_view view;
        bool owned = lock_table_find(replica_table(node->replica), &client->request.name, &view);

        if (answer->outcome != LOCK_YES)
                return;
        /* What it has itself, if it is among them. */
        for (size_t at = 0; (own = history_next_at(sim->history, lock, answer->index, &at));)
                if (sim_client_number(own->owner) == client->number)
                        break;
        if (!own)
                own = holder;
        client->read_owner = own ? own->owner : NULL;
        client->read_token = own ? own->token : 0;
        if (answer->index < client->min_index || answer->index != replica_applied(node->replica))
                sim_fail(sim, "client %u reads at %" PRIu64 ", and had seen %" PRIu64, client->number, answer->index, client->min_index);
        if (client->consistent && answer->index < client->acked_before)
                sim_fail(sim, "client %u reads at %" PRIu64 " for sure, when %" PRIu64 " had been answered before it asked", client->number, answer->index,
                         client->acked_before);
        if (client->consistent)
                proof_watch_answer(sim, "a consistent read", client->asked_at);
        sim->acked = MAX(sim->acked, answer->index);
        if (owned != (holder != NULL) || (owned && (strcmp(view.owner, holder->owner) != 0 || view.token != holder->token)))
                sim_fail(sim, "client %u reads at %" PRIu64 " what is not true there", client->number, answer->index);
}

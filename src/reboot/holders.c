#include "holders.h"

#include <inttypes.h>
#include <string.h>

#include "base/diag.h"
#include "base/phrase.h"
#include "format/client_id.h"
#include "report/links.h"
#include "report/requests.h"
#include "status.h"

/* The most turns of other hosts that are checked, oldest first. */
#define OTHERS_MAX 32

/* Returns NULL if the cluster has answered yes or no, and otherwise says what failed. */
static const char *ask(const struct this_host *self, const struct dlock_request *request,
                       struct dlock_answer *ret_answer)
{
        const int r = dlock_ask(self->dlock, request, ret_answer);

        return status_describe_failure(self->dlock, r, ret_answer);
}

/* --- client ids and their nodes --- */

enum node_state {
        NODE_UNKNOWN, /* the client id has no key, or no node answers */
        NODE_REMOVED,
        NODE_AWAY,
        NODE_LINKED
};

/* Finds the node whose key is in this client id. */
static enum node_state find_node_state(struct dlock *dlock, const char *client)
{
        struct member_link link;

        if (client_id_parse_reboot(client) != REBOOT_BY_KEY)
                return NODE_UNKNOWN;
        const char *links = links_ask(dlock);
        if (!links || links[0] == '\0')
                return NODE_UNKNOWN;
        while (links_next(&links, &link))
                if (client_id_has_key(client, link.key))
                        return strcmp(link.kind, "none") == 0 ? NODE_AWAY : NODE_LINKED;
        return NODE_REMOVED;
}

/* Chooses the client id. If this host has a turn, it keeps the id of that hold. Otherwise it takes a key only if that
 * belongs to a member, because other hosts break the turns of nodes that are not members. */
const char *holders_choose_client(const struct this_host *self, const struct holders *holders)
{
        if (holders->own_token != 0)
                return holders->own_client;
        for (size_t i = 0; i < self->key_count; i++) {
                enum node_state state = find_node_state(self->dlock, self->key_clients[i]);

                if (state == NODE_LINKED || state == NODE_AWAY)
                        return self->key_clients[i];
        }
        return self->machine_client;
}

/* --- the holders --- */

/* A person can also hold the lock with a command, to keep all hosts up. Such a hold is no turn, and is never late. */
static bool is_reboot_turn(const struct dlock_row *row)
{
        return client_id_parse_reboot(row->owner) != REBOOT_NONE;
}

/* The turn of another host. It is a copy of a row, because each request overwrites the last answer. */
struct other_turn {
        uint64_t token;
        const char *client, *host;
        bool is_late;
};

struct other_turns {
        struct other_turn all[OTHERS_MAX];
        size_t count;
};

static struct other_turn describe_other(const struct this_host *self, const struct dlock_row *row)
{
        return (struct other_turn){ .token = row->token,
                                    .client = phrase("%s", row->owner),
                                    .host = phrase("%s", *row->host ? row->host : row->owner),
                                    .is_late = row->held_ms > self->settings->patience_ms };
}

/* Breaks the hold of a host whose node was removed from the cluster, so that nobody waits for it. Returns false if this
 * host may not break locks, or if the turn is over already. */
static bool break_turn_of(const struct this_host *self, const struct other_turn *other)
{
        struct dlock_request request = request_break(self->settings->lock, other->token, /* now= */ false,
                                                     "its node was removed from the cluster", /* pid= */ 0);
        struct dlock_answer answer;

        if (dlock_ask(self->dlock, &request, &answer) < 0 || answer.outcome != DLOCK_YES)
                return false;
        diag_notice("ended the turn of %s, because %s", other->host, request.note);
        return true;
}

static const char *describe_lost_host(const struct this_host *self, const struct other_turn *other)
{
        return phrase(
                "%s has not come back from its reboot; to go on without it, run: "
                "dlockctl break --token %" PRIu64 " --reason lost '%s'",
                other->host, other->token, self->settings->lock);
}

/* Breaks the turn of a removed host, which then no longer counts as ahead of this one. For any other turn, it sets a
 * message in *holders if a person should know of it. */
static void review_other_turn(const struct this_host *self, const struct other_turn *other, struct holders *holders)
{
        const enum node_state state = find_node_state(self->dlock, other->client);
        const bool was_ahead = holders->own_token == 0 || other->token < holders->own_token;
        const bool is_clone = self->key_count == 0 && strcmp(other->client, self->machine_client) == 0;
        /* If this host was installed anew during its turn, that turn has its name, but no node that is linked. */
        const bool is_predecessor = state != NODE_LINKED && strcmp(other->host, self->name) == 0;

        if (state == NODE_REMOVED && break_turn_of(self, other)) {
                if (was_ahead)
                        holders->hosts_ahead--;
                return;
        }
        if (other->is_late)
                holders->late_message = describe_lost_host(self, other);
        else if (is_clone)
                holders->twin_message = phrase("waits for %s, which has the same machine id as this host", other->host);
        else if (is_predecessor)
                holders->twin_message = phrase("an earlier %s", describe_lost_host(self, other));
}

/* Notes one holder. The rows must come in the order of their grants. */
static void note_holder(const struct this_host *self, const struct dlock_row *row, struct holders *holders,
                        struct other_turns *others)
{
        if (this_host_owns(self, row)) {
                holders->own_token = row->token;
                holders->own_client = phrase("%s", row->owner);
                return;
        }
        if (holders->own_token == 0)
                holders->hosts_ahead++;
        if (is_reboot_turn(row) && others->count < OTHERS_MAX)
                others->all[others->count++] = describe_other(self, row);
}

const char *holders_review(const struct this_host *self, struct holders *ret_holders)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = self->settings->lock, .consistent = 1 };
        struct other_turns others = { .count = 0 };
        struct dlock_answer page;

        *ret_holders = (struct holders){ .own_token = 0 };
        do {
                const char *failure = ask(self, &request, &page);

                if (failure)
                        return failure;
                for (size_t i = 0; i < page.count; i++) {
                        note_holder(self, &page.rows[i], ret_holders, &others);
                        request.after_token = page.rows[i].token;
                }
        } while (page.more);

        for (size_t i = 0; i < others.count; i++)
                review_other_turn(self, &others.all[i], ret_holders);
        return NULL;
}

/* --- the queue --- */

/* If this host went down while it waited for the lock, its old request may still be in the queue, and may still be
 * granted. */
const char *holders_find_old_wait(const struct this_host *self, bool *ret_waits)
{
        struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = self->settings->lock, .consistent = 1 };
        struct dlock_answer answer;
        const char *failure = ask(self, &request, &answer);

        *ret_waits = false;
        if (failure)
                return failure;
        for (size_t i = 0; i < answer.count; i++)
                if (this_host_owns(self, &answer.rows[i]))
                        *ret_waits = true;
        return NULL;
}

/* If several hosts may reboot at a time, the hold of one unhealthy host does not stop the others. So they look for its
 * complaint, which is an exclusive request (slots is 0) in the queue. */
const char *holders_find_complaint(const struct this_host *self, const char **ret_complaint)
{
        const struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = self->settings->lock };
        struct dlock_answer answer;
        const char *failure = ask(self, &request, &answer);

        *ret_complaint = NULL;
        if (failure || self->settings->hosts <= 1)
                return failure;
        for (size_t i = 0; i < answer.count; i++)
                if (answer.rows[i].slots == 0 && is_reboot_turn(&answer.rows[i]))
                        *ret_complaint = phrase("%s is not healthy: %s", answer.rows[i].host, answer.rows[i].note);
        return NULL;
}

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

enum finding {
        TURN_ORDINARY,
        TURN_LATE,           /* its host has been away for longer than the setting "patience" */
        TURN_OF_CLONE,       /* its host has the same machine id as this one, and thus the same client id */
        TURN_OF_PREDECESSOR, /* this host was installed anew during its turn, and has lost that node */
};

static enum finding judge_turn(const struct this_host *self, const struct other_turn *other, enum node_state node)
{
        if (other->is_late)
                return TURN_LATE;
        if (self->key_count == 0 && strcmp(other->client, self->machine_client) == 0)
                return TURN_OF_CLONE;
        if (node != NODE_LINKED && strcmp(other->host, self->name) == 0)
                return TURN_OF_PREDECESSOR;
        return TURN_ORDINARY;
}

static void set_message(const struct this_host *self, const struct other_turn *other, enum finding finding,
                        struct holders *holders)
{
        switch (finding) {
        case TURN_ORDINARY:
                break;
        case TURN_LATE:
                holders->late_message = describe_lost_host(self, other);
                break;
        case TURN_OF_CLONE:
                holders->twin_message = phrase("waits for %s, which has the same machine id as this host", other->host);
                break;
        case TURN_OF_PREDECESSOR:
                holders->twin_message = phrase("an earlier %s", describe_lost_host(self, other));
                break;
        }
}

/* A later grant has a higher token. */
static bool is_ahead(const struct other_turn *other, const struct holders *holders)
{
        return holders->own_token == 0 || other->token < holders->own_token;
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

static const char *read_holders(const struct this_host *self, struct holders *holders, struct other_turns *others)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = self->settings->lock, .consistent = 1 };
        struct dlock_answer page;

        do {
                const char *failure = ask(self, &request, &page);

                if (failure)
                        return failure;
                for (size_t i = 0; i < page.count; i++) {
                        note_holder(self, &page.rows[i], holders, others);
                        request.after_token = page.rows[i].token;
                }
        } while (page.more);
        return NULL;
}

const char *holders_read_and_prune(const struct this_host *self, struct holders *ret_holders)
{
        struct other_turns others = { .count = 0 };

        *ret_holders = (struct holders){ .own_token = 0 };
        const char *failure = read_holders(self, ret_holders, &others);
        if (failure)
                return failure;

        for (size_t i = 0; i < others.count; i++) {
                const struct other_turn *other = &others.all[i];
                const enum node_state node = find_node_state(self->dlock, other->client);
                bool is_broken = false;

                if (node == NODE_REMOVED)
                        is_broken = break_turn_of(self, other);
                if (!is_broken)
                        set_message(self, other, judge_turn(self, other, node), ret_holders);
                else if (is_ahead(other, ret_holders))
                        ret_holders->hosts_ahead--; /* note_holder has counted it */
        }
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

/* holders.c - reads the holders and the queue of the reboot lock, and tells this host's from those of others.
 *
 * A host's "turn" is its hold of that lock. The turn outlives the reboot, so a new process must recognize it, which it
 * does by the client id. That id is made from the key of a node on the host. So other hosts can also see which node a
 * turn belongs to, and break the turn if that node is removed from the cluster. A host without a member makes its id
 * from the machine id instead, as version 1.0.0 always did. */
#include <inttypes.h>
#include <string.h>
#include <systemd/sd-id128.h>

#include "base/diag.h"
#include "base/phrase.h"
#include "config/host.h"
#include "format/client_id.h"
#include "internal.h"
#include "report/links.h"
#include "report/requests.h"

#define CONFIG_DIRECTORY "/etc/dlock"
/* The most turns of other hosts that are checked, oldest first. */
#define OTHERS_MAX 32
/* The machine id is confidential, so systemd hashes it with this random constant. */
#define APPLICATION SD_ID128_MAKE(fd, 24, 96, 06, ed, bd, 47, 8c, 87, 66, 37, 37, aa, 1f, 10, 1f)

/* --- the client ids of this host --- */

int holders_read_machine_id(struct turns *turns, char error[SETTINGS_ERROR_BYTES])
{
        char digits[SD_ID128_STRING_MAX];
        sd_id128_t id;
        int r = sd_id128_get_machine_app_specific(APPLICATION, &id);

        if (r < 0) {
                (void)snprintf(error, SETTINGS_ERROR_BYTES, "this host has no machine id: %s", strerror(-r));
                return r;
        }
        client_id_of_reboot(REBOOT_BY_MACHINE, sd_id128_to_string(id, digits), turns->machine_client);
        return 0;
}

void holders_read_name_and_keys(struct turns *turns)
{
        char key[DIGEST_TEXT_BYTES];

        (void)gethostname(turns->host, sizeof(turns->host));
        (void)unsetenv("STATE_DIRECTORY"); /* the nodes' settings must not use this service's directory */
        turns->key_count = 0;
        for (unsigned number = 0; turns->key_count < KEYS_MAX && host_next_key(CONFIG_DIRECTORY, &number, key);
             number++)
                client_id_of_reboot(REBOOT_BY_KEY, key, turns->key_clients[turns->key_count++]);
}

enum node_state {
        NODE_UNKNOWN, /* the client id has no key, or no node answers */
        NODE_REMOVED,
        NODE_AWAY,
        NODE_LINKED
};

/* Finds the node whose key is in this client id. */
static enum node_state find_node_state(struct dlock *dlock, const char *client)
{
        const char *links;
        struct member_link link;

        if (client_id_parse_reboot(client) != REBOOT_BY_KEY || !(links = links_ask(dlock)) || !*links)
                return NODE_UNKNOWN;
        while (links_next(&links, &link))
                if (client_id_has_key(client, link.key))
                        return strcmp(link.kind, "none") == 0 ? NODE_AWAY : NODE_LINKED;
        return NODE_REMOVED;
}

/* Chooses the client id. If this host has a turn, it keeps the id of that hold. Otherwise it takes a key only if that
 * belongs to a member, because other hosts break the turns of nodes that are not members. */
const char *holders_choose_client(const struct turns *turns, const struct holders *holders)
{
        if (holders->own_token != 0)
                return holders->own_client;
        for (size_t i = 0; i < turns->key_count; i++) {
                enum node_state state = find_node_state(turns->dlock, turns->key_clients[i]);

                if (state == NODE_LINKED || state == NODE_AWAY)
                        return turns->key_clients[i];
        }
        return turns->machine_client;
}

/* A client id with the key of a node on this host is proof enough. The machine id is not, because cloned hosts share
 * it. So with that id, the stored token or the host name must match too. */
static bool is_of_this_host(const struct turns *turns, const struct dlock_row *row)
{
        for (size_t i = 0; i < turns->key_count; i++)
                if (strcmp(row->owner, turns->key_clients[i]) == 0)
                        return true;
        return strcmp(row->owner, turns->machine_client) == 0 &&
               (row->token == turns->record.token || !*row->host || strcmp(row->host, turns->host) == 0);
}

/* --- the holders --- */

/* A person can also hold the lock with a command, to keep all hosts up. Such a hold is no turn, and is never late. */
static bool is_reboot_turn(const struct dlock_row *row)
{
        return client_id_parse_reboot(row->owner) != REBOOT_NONE;
}

/* The turn of another host. */
struct other_turn {
        uint64_t token;
        const char *client, *host;
        bool is_late;
};

static struct other_turn describe_other(const struct turns *turns, const struct dlock_row *row)
{
        return (struct other_turn){ .token = row->token,
                                    .client = phrase("%s", row->owner),
                                    .host = phrase("%s", *row->host ? row->host : row->owner),
                                    .is_late = row->held_ms > turns->settings->patience_ms };
}

/* Breaks the hold of a host whose node was removed from the cluster, so that nobody waits for it. Returns false if this
 * host may not break locks, or if the turn is over already. */
static bool break_turn_of(struct turns *turns, const struct other_turn *other)
{
        struct dlock_request request =
                request_break(turns->settings->lock, other->token, false, "its node was removed from the cluster", 0);
        struct dlock_answer answer;

        if (dlock_ask(turns->dlock, &request, &answer) < 0 || answer.outcome != DLOCK_YES)
                return false;
        diag_notice("ended the turn of %s, because %s", other->host, request.note);
        return true;
}

static const char *describe_lost_host(const struct turns *turns, const struct other_turn *other)
{
        return phrase(
                "%s has not come back from its reboot; to go on without it, run: "
                "dlockctl break --token %" PRIu64 " --reason lost '%s'",
                other->host, other->token, turns->settings->lock);
}

/* Breaks the turn of a removed host, which then no longer counts as ahead of this one. For any other turn, it sets a
 * message in *holders if a person should know of it. */
static void review_other_turn(struct turns *turns, const struct other_turn *other, struct holders *holders)
{
        const enum node_state state = find_node_state(turns->dlock, other->client);
        const bool was_ahead = holders->own_token == 0 || other->token < holders->own_token;
        const bool is_clone = turns->key_count == 0 && strcmp(other->client, turns->machine_client) == 0;
        /* If this host was installed anew during its turn, that turn has its name, but no node that is linked. */
        const bool is_predecessor = state != NODE_LINKED && strcmp(other->host, turns->host) == 0;

        if (state == NODE_REMOVED && break_turn_of(turns, other))
                holders->hosts_ahead -= was_ahead ? 1 : 0;
        else if (other->is_late)
                holders->late_message = describe_lost_host(turns, other);
        else if (is_clone)
                holders->twin_message = phrase("waits for %s, which has the same machine id as this host", other->host);
        else if (is_predecessor)
                holders->twin_message = phrase("an earlier %s", describe_lost_host(turns, other));
}

/* The turns of other hosts are copied first and reviewed afterwards, because each request overwrites the last answer.
 */
const char *holders_review(struct turns *turns, struct holders *ret_holders)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = turns->settings->lock, .consistent = 1 };
        struct other_turn others[OTHERS_MAX];
        struct dlock_answer answer;
        size_t count = 0;

        *ret_holders = (struct holders){ .own_token = 0 };
        do {
                const char *failure =
                        turns_describe_failure(turns, dlock_ask(turns->dlock, &request, &answer), &answer);

                if (failure)
                        return failure;
                for (size_t i = 0; i < answer.count; i++) {
                        const struct dlock_row *row = &answer.rows[i];

                        request.after_token = row->token;
                        if (is_of_this_host(turns, row)) {
                                ret_holders->own_token = row->token;
                                ret_holders->own_client = phrase("%s", row->owner);
                                continue;
                        }
                        if (ret_holders->own_token == 0) /* the rows come in the order of their grants */
                                ret_holders->hosts_ahead++;
                        if (is_reboot_turn(row) && count < OTHERS_MAX)
                                others[count++] = describe_other(turns, row);
                }
        } while (answer.more);
        for (size_t i = 0; i < count; i++)
                review_other_turn(turns, &others[i], ret_holders);
        return NULL;
}

/* --- the queue --- */

/* If this host went down while it waited for the lock, its old request may still be in the queue, and may still be
 * granted. */
const char *holders_find_old_wait(struct turns *turns, bool *ret_waits)
{
        struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = turns->settings->lock, .consistent = 1 };
        struct dlock_answer answer;
        const char *failure = turns_describe_failure(turns, dlock_ask(turns->dlock, &request, &answer), &answer);

        *ret_waits = false;
        for (size_t i = 0; !failure && i < answer.count; i++)
                *ret_waits = *ret_waits || is_of_this_host(turns, &answer.rows[i]);
        return failure;
}

/* If several hosts may reboot at a time, the hold of one unhealthy host does not stop the others. So they look for its
 * complaint, which is an exclusive request (slots is 0) in the queue. */
const char *holders_find_complaint(struct turns *turns, const char **ret_complaint)
{
        const struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = turns->settings->lock };
        struct dlock_answer answer;
        const char *failure = turns_describe_failure(turns, dlock_ask(turns->dlock, &request, &answer), &answer);

        *ret_complaint = NULL;
        if (failure || turns->settings->hosts <= 1)
                return failure;
        for (size_t i = 0; i < answer.count; i++)
                if (answer.rows[i].slots == 0 && is_reboot_turn(&answer.rows[i]))
                        *ret_complaint = phrase("%s is not healthy: %s", answer.rows[i].host, answer.rows[i].note);
        return NULL;
}

/* shares.c - limits how many connections, waits for locks, streams and bytes of unread answers each client may have.
 *
 * A struct peer is one HTTP connection. Its client is a user of this host (OWNER_LOCAL) or another host. */
#include <string.h>

#include "web/http/server_internal.h"

/* The same user of this host, or the same other host. */
static bool is_same_client(const struct peer *a, const struct peer *b)
{
        if (a->kind != b->kind)
                return false;
        return a->kind == OWNER_LOCAL ? a->uid == b->uid : memcmp(&a->address, &b->address, sizeof(a->address)) == 0;
}

/* Three sums of one resource, as one connection sees them. */
struct amounts {
        size_t of_all;
        size_t of_same_client;
        size_t of_other_hosts;
};

static struct amounts get_limits(const struct server *server, const struct peer *asker, enum share share)
{
        const bool is_remote = asker->kind == OWNER_REMOTE;
        const struct amounts limits[SHARE_COUNT] = {
                [SHARE_CONNECTIONS] = {
                        .of_all = server->connections_max,
                        .of_same_client = is_remote ? WEB_CONNECTIONS_OF_OTHER_MAX : WEB_CONNECTIONS_OF_ONE_MAX,
                        .of_other_hosts = WEB_CONNECTIONS_OF_OTHERS_MAX,
                },
                [SHARE_WAITS] = {
                        /* If descriptors are scarce, this limit shrinks with that of the connections. */
                        .of_all = server->connections_max * WEB_WAITS_MAX / WEB_CONNECTIONS_MAX,
                        .of_same_client = WEB_WAITS_OF_ONE_MAX,
                        .of_other_hosts = 0, /* they cannot acquire locks */
                },
                [SHARE_STREAMS] = {
                        .of_all = WEB_STREAMS_MAX,
                        .of_same_client = WEB_STREAMS_OF_ONE_MAX,
                        .of_other_hosts = WEB_STREAMS_MAX,
                },
                [SHARE_ANSWER_BYTES] = {
                        .of_all = WEB_ANSWERS_BYTES_MAX,
                        .of_same_client = WEB_ANSWERS_OF_ONE_BYTES_MAX,
                        .of_other_hosts = WEB_ANSWERS_OF_OTHERS_BYTES_MAX,
                },
        };

        return limits[share];
}

static struct amounts sum_uses(const struct server *server, const struct peer *asker, enum share share)
{
        struct amounts used = { 0 };
        const struct peer *peer;

        LIST_FOREACH(peer, &server->peers, link) {
                used.of_all += peer->uses[share];
                if (is_same_client(peer, asker))
                        used.of_same_client += peer->uses[share];
                if (peer->kind == OWNER_REMOTE)
                        used.of_other_hosts += peer->uses[share];
        }

        return used;
}

/* Books an amount of a resource for the connection "asker". Returns false if that would exceed a limit. */
bool shares_book(const struct server *server, struct peer *asker, enum share share, size_t amount)
{
        const struct amounts limits = get_limits(server, asker, share);
        const struct amounts used = sum_uses(server, asker, share);

        if (used.of_all + amount > limits.of_all)
                return false;
        if (used.of_same_client + amount > limits.of_same_client)
                return false;
        if (asker->kind == OWNER_REMOTE && used.of_other_hosts + amount > limits.of_other_hosts)
                return false;

        asker->uses[share] = amount;
        return true;
}

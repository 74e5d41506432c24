/* share.c - groups the connections by user, so that each user gets a limited share of the node.
 *
 * Each user of this host has one struct user. The node cannot tell the users of another host apart, so all clients from
 * one remote address have one struct user together. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "dlockd/clients/connection_internal.h"

static int compare_users(const struct user *a, const struct user *b)
{
        return strcmp(a->name.text, b->name.text);
}

RB_GENERATE_INTERNAL(user_tree, user, link, compare_users, _unused_ static)

static bool is_remote(const struct connection *connection)
{
        return strcmp(connection->principal.text, PRINCIPAL_TCP) == 0;
}

struct user *share_join(const struct connection *connection)
{
        struct user probe = { .name = connection->principal }, *user;

        if (is_remote(connection)) {
                stream_peer_host(connection->stream.fd, probe.name.text, sizeof(probe.name.text));
                probe.name.size = (uint8_t)strlen(probe.name.text);
        }
        user = RB_FIND(user_tree, &connection->table->users, &probe);
        if (!user) {
                user = alloc_zeroed(1, sizeof(*user));
                user->name = probe.name;
                TAILQ_INIT(&user->unread);
                (void)RB_INSERT(user_tree, &connection->table->users, user);
        }
        user->count++;
        return user;
}

void share_leave(const struct connection *connection)
{
        if (--connection->user->count > 0)
                return;
        RB_REMOVE(user_tree, &connection->table->users, connection->user);
        free(connection->user);
}

struct user *share_most_unread(struct connection_table *table)
{
        struct user *user, *most = RB_ROOT(&table->users);

        RB_FOREACH(user, user_tree, &table->users)
                if (user->output_memory > most->output_memory)
                        most = user;
        return most;
}

/* A local user may have at most half of the node's connections, watches or awaits (connection_internal.h describes the
 * parameters). Root is exempt. So is a remote host, because it may be a proxy through which all remote clients come. */
bool share_is_over_half(const struct connection *connection, size_t count, size_t most)
{
        return !principal_is_root(connection->principal.text) && !is_remote(connection) && count > most / 2;
}

size_t share_percent_used(struct connection_table *table, const char **ret_user)
{
        /* Root and remote hosts can be named in *ret_user. They have no limit, so the percentage omits them. */
        size_t most = 0, most_of_limited = 0;
        struct user *user;

        *ret_user = "";
        RB_FOREACH(user, user_tree, &table->users) {
                if (user->count > most)
                        *ret_user = user->name.text;
                most = MAX(most, user->count);
                if (principal_is_local(user->name.text) && !principal_is_root(user->name.text))
                        most_of_limited = MAX(most_of_limited, user->count);
        }
        return 100 * most_of_limited / MAX(table->count_max / 2, (size_t)1);
}

/* neighbour.h - the other nodes of this host, as far as their files say. */
#pragma once

#include <stdbool.h>

#include "config/settings.h"
#include "dlockd/daemon.h"
#include "dlockd/join/join.h"
#include "replica/message.h"

enum neighbour_kind {
        NEIGHBOUR_NONE, /* there is no database, or one that is not a member of a cluster */
        NEIGHBOUR_MEMBER,
        NEIGHBOUR_DAMAGED,
        NEIGHBOUR_UNREADABLE, /* for another reason, such as a newer version */
        NEIGHBOUR_RUNS,
};

struct neighbour {
        struct store_identity identity; /* MEMBER */
        char error[512];                /* DAMAGED, UNREADABLE: for people */
};

/* In these, number is that of a follower, or 0 for the leader. */
/* The state directory that its unit gives to a node. Returns path. */
char *neighbour_usual_directory(const struct join *join, unsigned number, char path[CONFIG_PATH_BYTES]);
/* As config_load, and as the node's unit would get them. After an error, *ret_config has the usual directory. */
int neighbour_settings(const struct join *join, unsigned number, struct config *ret_config, char error[512]);
/* Inspects the database in the node's state directory. */
enum neighbour_kind neighbour_look(const struct config *config, struct neighbour *ret_found);
/* A new node of the cluster may take the place of a stopped member of that cluster, or of one that it has replaced. */
bool neighbour_gives_way(const struct neighbour *member, struct id128 cluster);
/* The name of this host's node in a cluster that this one has replaced. False: the host has no such node. */
bool neighbour_earlier_name(const struct join *join, struct id128 cluster, char ret_name[LIMIT_NODE_NAME_BYTES + 1]);
/* Sets a bit for each follower number in use. A member that gives way gets none. */
void neighbour_followers(const struct join *join, struct id128 cluster, uint8_t ret_followers[FOLLOWERS_BYTES]);
/* The key that the code names, or else that of a node that has lost its database. NULL: none. The caller frees it. */
struct tls_key *neighbour_former_key(const struct join *join, const struct invite_code *code);
/* The number for a follower of this name: one whose settings have it, or else the lowest free one. 0: all are used. */
unsigned neighbour_number_for(const struct join *join, struct id128 cluster, const char *name);
bool neighbour_listens_at(const struct config *config, const struct address *address);
/* True: something listens at this address already. problem says what, and what to do. ret_config gets the settings of
 * that node, or an empty name if the listener is no node. */
bool neighbour_is_there(const char *config_directory, const struct address *address, struct config *ret_config,
                        char problem[512]);
/* The command that ends this node for good. The next boot would start a node that was only stopped. */
char *neighbour_end_command(const struct config *config, char text[DAEMON_REOPEN_BYTES]);

/* neighbour.h - examines the nodes that this host already has, by reading their settings and state directories.
 *
 * A host can have one dlock-leader and several numbered followers. A join must find a free number for the new node, and
 * must not overwrite a node that is still needed. */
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
        NEIGHBOUR_UNREADABLE, /* the database is not damaged, but is of a newer version, for example */
        NEIGHBOUR_RUNS,
};

struct neighbour {
        struct store_identity identity; /* MEMBER */
        char error[512];                /* DAMAGED, UNREADABLE: a message for people */
};

/* In the functions below, number is that of a follower, or 0 for the leader. */
/* Writes the state directory that the node's unit gives it by default. Returns path. */
char *neighbour_usual_directory(const struct join *join, unsigned number, char path[CONFIG_PATH_BYTES]);
/* Loads the settings that the node would have under its unit. Returns what config_load returns. Even after an error,
 * *ret_config has the default state directory. */
int neighbour_settings(const struct join *join, unsigned number, struct config *ret_config, char error[512]);
/* Inspects the database in the node's state directory. */
enum neighbour_kind neighbour_look(const struct config *config, struct neighbour *ret_found);
/* Returns true if this stopped member "gives way", so that a new node of the given cluster may take its number and
 * directory. It does if it belongs to that cluster, or to one that the cluster has replaced in a rescue. */
bool neighbour_gives_way(const struct neighbour *member, struct id128 cluster);
/* Finds the name that this host's node had in a cluster that the given cluster has replaced. Returns false if the host
 * has no such node. */
bool neighbour_earlier_name(const struct join *join, struct id128 cluster, char ret_name[LIMIT_NODE_NAME_BYTES + 1]);
/* Sets a bit for each follower number that is in use. The number of a member that gives way counts as free. */
void neighbour_followers(const struct join *join, struct id128 cluster, uint8_t ret_followers[FOLLOWERS_BYTES]);
/* Loads the key of the node that the new one replaces. If the code was made for the successor of a certain key
 * (rejoin.h), it is that key. Otherwise it is the key of a node whose database is lost or damaged. Returns NULL if
 * there is none. The caller frees the key. */
struct tls_key *neighbour_former_key(const struct join *join, const struct invite_code *code);
/* Chooses the number for a follower with this name. That is a free number whose settings have the name, or else the
 * lowest free number. Returns 0 if all are in use. */
unsigned neighbour_number_for(const struct join *join, struct id128 cluster, const char *name);
bool neighbour_listens_at(const struct config *config, const struct address *address);
/* Returns true if some process already listens at this address. problem then gets a message with advice. If a node has
 * that address, ret_config gets its settings. Otherwise the name in ret_config is empty. */
bool neighbour_is_there(const char *config_directory, const struct address *address, struct config *ret_config,
                        char problem[512]);
/* Writes the command that stops and disables this node. A node that was only stopped would start again at the next
 * boot. */
char *neighbour_end_command(const struct config *config, char text[DAEMON_REOPEN_BYTES]);

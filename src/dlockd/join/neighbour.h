/* neighbour.h - examines the nodes that this host already has, by reading their settings and state directories.
 *
 * A host can run one unit dlock-leader and several numbered follower units. These nodes are the "neighbours" of a new
 * node. A join must choose a number for the new node, and must not overwrite a neighbour that is still needed.
 *
 * A "rescue" is "dlockctl restore" or "dlockctl recover". It creates a new cluster that replaces an old one. */
#pragma once

#include <stdbool.h>

#include "config/settings.h"
#include "dlockd/daemon.h"
#include "dlockd/join/join.h"
#include "replica/message.h"

/* The result of a look at a node's database. NEIGHBOUR_MEMBER is a stopped node that belongs to some cluster.
 * NEIGHBOUR_RUNS is a running node, whose database is locked and cannot be inspected. */
enum neighbour_kind {
        NEIGHBOUR_NONE, /* there is no database, or one that is not a member of a cluster */
        NEIGHBOUR_MEMBER,
        NEIGHBOUR_DAMAGED,
        NEIGHBOUR_UNREADABLE, /* the database is not damaged, but is of a newer version, for example */
        NEIGHBOUR_RUNS,
};

struct neighbour {
        bool has_identity;              /* the database could be read as far as the identity */
        struct store_identity identity; /* set for NEIGHBOUR_MEMBER */
        char error[ERROR_BYTES];        /* set for NEIGHBOUR_DAMAGED and NEIGHBOUR_UNREADABLE: a message for people */
};

/* In the functions below, the parameter "number" selects a node: N for follower N, or 0 for dlock-leader. */

/* Writes the state directory that the node's unit gives it by default. Returns path. */
char *neighbour_usual_directory(const struct join *join, unsigned number, char path[CONFIG_PATH_BYTES]);
/* Loads the settings that the node would have under its unit. Returns what config_load returns. Even after an error,
 * *ret_config has the default state directory. */
int neighbour_settings(const struct join *join, unsigned number, struct config *ret_config, char error[ERROR_BYTES]);
/* Inspects the database in the node's state directory. */
enum neighbour_kind neighbour_look(const struct config *config, struct neighbour *ret_found);
/* "member" is a stopped node of this host, and "cluster" is the cluster that a new node is about to join. Returns true
 * if the stopped node "gives way", which means that the new node may take its number and directory. It gives way if it
 * belongs to "cluster". It also gives way if a rescue created "cluster" to replace the stopped node's cluster. */
bool neighbour_gives_way(const struct neighbour *member, struct id128 cluster);
/* If a rescue created the given cluster, this host may still have a node of the old cluster. Finds the name of that
 * node. Returns false if the host has no such node, or if that node is running. */
bool neighbour_earlier_name(const struct join *join, struct id128 cluster, char ret_name[LIMIT_NODE_NAME_BYTES + 1]);
/* Fills a bitmap with the follower numbers that a new node of this cluster may not take. The lowest bit of the first
 * byte stands for follower 1. The bit of a stopped member that gives way stays 0, because the new node may take its
 * number. If every number is in use, the function clears all bits. The cluster would otherwise refuse the join without
 * showing the cause. This way, state_dir_check reports the cause later. */
void neighbour_followers(const struct join *join, struct id128 cluster, uint8_t ret_followers[FOLLOWERS_BYTES]);
/* Loads the key of the old node that the new node replaces. Returns NULL if there is none. The caller frees the key.
 * There are two kinds of invite code.
 *
 * A damaged node can make a code for its own successor (rejoin.h). For such a code, the function loads the key of the
 * node that made it.
 *
 * An ordinary code comes from "dlockctl invite". For such a code, the function loads the key of the first node of this
 * host whose database is lost or damaged. */
struct tls_key *neighbour_former_key(const struct join *join, const struct invite_code *code);
/* Chooses the number for a new follower with this name. Returns 0 if there is none.
 *
 * It never chooses the number of a running node or of an unreadable database. The first choice is a number whose
 * settings already have this name. A stopped member may have that number, if it gives way. The second choice is the
 * lowest number that has no member. */
unsigned neighbour_number_for(const struct join *join, struct id128 cluster, const char *name);
/* Writes the command that stops and disables the node with these settings into "text", and returns "text". A node that
 * was only stopped would start again at the next boot. */
char *neighbour_end_command(const struct config *config, char text[DAEMON_REOPEN_BYTES]);

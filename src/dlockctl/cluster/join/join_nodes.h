/* join_nodes.h - what "dlockctl join" does with the nodes that this host has already.
 *
 * The command has an invite code from the "inviting cluster". The host may have nodes from a test cluster, from an
 * interrupted join, or from the host that it was cloned from. Each has a number, which selects its systemd unit.
 *
 * If one of them is a member of the inviting cluster, it is kept, and the host needs no new node. Most others are
 * "ended", because the next boot would start them too: they are disabled, and their state directories are renamed.
 * Where possible, that waits until the cluster has accepted the code, so that a refused code ends nothing.
 *
 * After a failure or a refusal, these functions print a message and exit. Nobody frees the strings. */
#pragma once

#include "join.h"

enum join_fate {
        JOIN_STAYS,      /* leave it alone */
        JOIN_END_LATER,  /* end it once the join has succeeded */
        JOIN_STOP_FIRST, /* stop it before a new node is made, and end it once the join has succeeded */
        JOIN_END_FIRST,  /* end it before a new node is made */
};

struct join_old_node {
        enum join_fate fate;
        const char *directory; /* its state directory, or NULL if there is nothing to rename */
};

/* Only join_nodes_plan() writes this. */
struct join_plan {
        struct join_old_node nodes[UNITS_NODES]; /* by number; a number without a node has JOIN_STAYS */
        bool has_member;                         /* a node is a member of the inviting cluster */
        struct join_member member;               /* the best such node */
        bool is_code_for_one_node;               /* the code is meant for one particular node of this host */
        bool is_clone;                           /* a node is a copy of a member that runs on another host */
        bool replaces_local_cluster;  /* the inviting cluster replaces the one that this host's clients use */
        const char *inviting_cluster; /* its id, or "" if no node had a key to ask it about */
};

/* Asks the inviting cluster about each node of this host. It changes nothing, but may ask the user for consent.
 * local_cluster is the id of the cluster that this host's clients use, or "". */
struct join_plan join_nodes_plan(const struct join_request *request, const char *local_cluster);

/* Returns true if the command goes on with plan->member, and false if it must use the code to make a node. */
bool join_nodes_keep_member(const struct join_plan *plan);

/* Stops or ends the nodes that are in the way of a new one. Call it before a new node is made, and only then. */
void join_nodes_clear_way(const struct join_plan *plan);

/* Ends the old nodes, once this host has its member. The settings may give that member the directory of an old node,
 * so member_directory is never renamed. */
void join_nodes_end_others(const struct join_plan *plan, const struct join_member *member,
                           const char *member_directory);

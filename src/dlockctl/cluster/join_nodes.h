/* join_nodes.h - what "dlockctl join" does with the nodes that this host has already.
 *
 * The command has an invite code from the "inviting cluster". The host may have nodes from a test cluster, from an
 * interrupted join, or from the host that it was cloned from. Each has a number, which selects its systemd unit.
 *
 * If one of them is a member of the inviting cluster, it is kept, and the host needs no new node. Most others are
 * "ended", because the next boot would start them too: they are disabled, and their state directories are renamed.
 * This module only decides that. join_consent.h asks a person where that is needed, and join_end.h does it.
 *
 * After a failure or a refusal, these functions print a message and exit. Nobody frees the strings. */
#pragma once

#include "join_probe.h"

enum join_fate {
        JOIN_STAYS,      /* leave it alone */
        JOIN_END_LATER,  /* end it once the join has succeeded */
        JOIN_STOP_FIRST, /* stop it before a new node is made, and end it once the join has succeeded */
        JOIN_END_FIRST,  /* end it before a new node is made */
};

struct join_old_node {
        enum join_fate fate;
        struct local_node found;
        enum activity activity;
        bool has_own_log; /* it is to be ended, and join_probe_has_own_log() is true */
};

/* Only join_nodes_plan() writes this. */
struct join_plan {
        struct join_old_node nodes[UNITS_NODES]; /* by number; one without a node is zeroed, so it has JOIN_STAYS */
        bool has_member;                         /* a node is a member of the inviting cluster */
        struct join_member member;               /* the best such node */
        bool is_code_for_one_node;               /* the code is meant for one particular node of this host */
        bool is_clone;                           /* a node is a copy of a member that runs on another host */
        bool has_own_log;                        /* that is true of some node */
        bool ends_trial;                         /* a person has agreed to end the test cluster of this host */
        bool replaces_local_cluster;  /* the inviting cluster replaces the one that this host's clients use */
        const char *inviting_cluster; /* its id, or "" if no node had a key to ask it about */
};

/* Asks the inviting cluster about each node of this host. It changes nothing.
 * local_cluster is the id of the cluster that this host's clients use, or "". ends_trial says that it is a test
 * cluster, and that a person has agreed to its end. */
struct join_plan join_nodes_plan(const struct join_request *request, const char *local_cluster, bool ends_trial);

/* Returns true if the command goes on with plan->member, and false if it must use the code to make a node. */
bool join_nodes_keep_member(const struct join_plan *plan);

/* Returns true if the code should be checked before a new node is made, because that would disturb an old one. */
bool join_nodes_need_code_check(const struct join_plan *plan);

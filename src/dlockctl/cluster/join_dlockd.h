/* join_dlockd.h - what "dlockctl join" has dlockd do: examine a node, check the code, make a node, and move one.
 *
 * A host can have several nodes. Each has a number: 0 for the unit dlock-leader, and N for dlock-follower@N.
 * The "inviting cluster" is the one that has made the invite code.
 *
 * All strings are phrases (base/phrase.h): the caller does not free them. Unless a function returns bool, a failure
 * prints a message and ends the command. */
#pragma once

#include "join.h"

/* What a node of this host is to the inviting cluster, which recognizes nodes by their keys. */
enum standing {
        STANDING_MEMBER,      /* a member that can run as it is */
        STANDING_MOVED,       /* a stopped member that must listen on another address */
        STANDING_HALF_JOINED, /* a stopped member that was made with this very code */
        STANDING_REPLACED,    /* a member that the code is to replace, or a stopped one that has lost its database */
        STANDING_COPY,        /* a member with its key runs on another host, so one of the two is a copy */
        STANDING_REMOVED,     /* a former member */
        STANDING_OLD_CLUSTER, /* a node of the cluster from which the inviting one was restored or recovered */
        STANDING_STRANGER,    /* a node with an unknown key */
        STANDING_KEYLESS,     /* a node with a database, but without a key file */
        STANDING_EMPTY,       /* a node with neither */
};

struct local_node {
        unsigned number;
        enum standing standing;
        bool runs;
        const char *directory;        /* its state directory; NULL if it has no state */
        const char *socket;           /* its socket for clients; NULL if it has none */
        const char *address;          /* where it listens for other nodes; "" if it has no key */
        const char *twin_address;     /* where another host has answered with its key, or "" */
        const char *contact_address;  /* of the member that has answered for the inviting cluster, or "" */
        const char *own_cluster;      /* the id of the cluster in its database; "" if unknown */
        const char *inviting_cluster; /* the id of that cluster; "" if the node has no key */
        const char *output;           /* all that dlockd has printed, for join_dlockd_describe_member() */
};

/* Reads the files of a node, and asks the inviting cluster about it. This does not use up the code. */
struct local_node join_dlockd_examine(const struct join_request *request, unsigned number);

/* The same, but returns false if dlockd fails. */
bool join_dlockd_try_examine(const struct join_request *request, unsigned number, struct local_node *ret_node);

/* Describes an examined node whose standing is STANDING_MEMBER or STANDING_MOVED. */
struct join_member join_dlockd_describe_member(const struct local_node *node);

/* Ends the command if the inviting cluster refuses the code, which stays unused. Returns the id of that cluster. */
const char *join_dlockd_check_code(const struct join_request *request);

/* Uses the code to make a node. It does not end the command, but returns a result for node_require_success(). */
int join_dlockd_make_member(const struct join_request *request, const char **ret_output);

/* Returns the node of that output, with the origin JOIN_NEW_NODE. If a member listens on the needed
 * address already, this returns that one, with the origin JOIN_RUNNING_MEMBER and without the id of its cluster. */
struct join_member join_dlockd_describe_made(const char *output);

/* Writes member->address into the settings of that node. */
void join_dlockd_move_member(const struct join_request *request, const struct join_member *member);

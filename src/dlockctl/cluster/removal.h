/* removal.h - works out what "dlockctl remove NODE" means for the cluster and for that node's host, and words it.
 *
 * A cluster works while a majority of its voters does. If one of 5 connected voters is removed, 4 are left, of which 3
 * are a majority: so 1 may fail. If one of 3 is removed, none may fail. That is the "outlook".
 *
 * A "learner" is a member without a vote, a "guest" is an untrusted one that never gets a vote, and a "witness" is a
 * voter without clients. These functions change nothing, and never exit. */
#pragma once

#include "dlockctl/tool.h"

/* The cluster as it would be without the node. */
struct outlook {
        int voters;
        int connected_voters; /* without the silent ones */
        int spare;            /* how many voters may fail, or -1 if the cluster cannot work */
        bool has_successor;   /* a connected learner can get a vote */
};

/* What is known before the removal. The pointers lead into the list of members. */
struct removal {
        const char *name;
        const struct member *member; /* NULL if no member has this name */
        const char *leaving_host;    /* the host that loses its only node, or NULL if no such host is known */
        bool shares_host;            /* another member is known to run on the node's host */
        struct outlook outlook;
};

struct removal removal_plan(const struct members *members, const char *name);
bool removal_is_of_voter(const struct removal *removal);

/* Returns a text such as "4 of 4 voters are connected, and 1 more may fail ...", which the caller does not free. */
const char *removal_describe_outlook(const struct outlook *outlook);

/* Prints the host of the member, if it is known. member may be NULL. */
void removal_print_host(const struct member *member);

/* After the removal: asks which members are left, and prints that, with the next steps for the removed host. note is a
 * sentence from the cluster, such as about cancelled invite codes, or "". */
void removal_print_result(const struct tool *tool, const struct removal *removal, const char *note);

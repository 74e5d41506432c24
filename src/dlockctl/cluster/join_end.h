/* join_end.h - ends the old nodes of a host that joins, as its plan says (join_nodes.h).
 *
 * Some old nodes have the address or the directory that the new one needs. They must go before the cluster has accepted
 * the code. So they come back if no new node is made (SAFETY.md K10).
 *
 * After a failure, these functions print a message and exit. */
#pragma once

#include "join_nodes.h"

/* Takes the nodes away that are in the way, and uses the code to make a new one. */
struct join_member join_end_and_make_member(const struct join_request *request, const struct join_plan *plan);

/* Ends the old nodes, once this host has its member. The settings may give that member the directory of an old node,
 * so member_directory is never renamed. */
void join_end_others(const struct join_plan *plan, const struct join_member *member, const char *member_directory);

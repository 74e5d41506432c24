/* member_query.h - asks a cluster what it knows about an existing node of this host.
 *
 * Somebody may run "dlockctl join" on a host that has a node already. Before the command uses its invite code, it must
 * know whether that node is still a member. To find out, "dlockd --known" sends the cluster a request to join, with the
 * node's key. The request lacks the secret of the invite code, so the cluster only answers, and admits nobody. The node
 * need not be running. */
#pragma once

#include "dlockd/join/join.h"

/* Reads the invite code from standard input, and prints the result of "dlockd --known" as lines of KEY=VALUE. The
 * parameter "number" selects the node: N for the unit of follower N, or 0 for the unit dlock-leader. Returns the exit
 * status. */
int member_query_run(const struct join *options, unsigned number);

/* member_query.h - asks a cluster what it knows about an existing node of this host.
 *
 * Before "dlockctl join" uses an invite code, it must know whether the existing node is still a member. The question is
 * a request to join with the node's key, but without the code's secret. So it admits nobody. The node need not be
 * running. */
#pragma once

#include "dlockd/join/join.h"

/* Reads the code from standard input, and prints the result of "dlockd --known" as lines of KEY=VALUE. The parameter
 * "number" selects the node: N for the unit of follower N, or 0 for the unit dlock-leader. Returns the exit status. */
int member_query_run(const struct join *join, unsigned number);

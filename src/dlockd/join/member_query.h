/* member_query.h - asks a cluster what it knows of a node of this host: for "dlockctl join", before it uses the code.
 *
 * The question has the key of the node, and not the secret of the code. So it lets nobody in.
 * The node need not run. */
#pragma once

#include "dlockd/join/join.h"

/* Reads the code from standard input, and prints the lines that dlockd(8) describes under --known. number: of the
 * follower; 0: the leader. Returns the exit status. */
int member_query_run(const struct join *join, unsigned number);

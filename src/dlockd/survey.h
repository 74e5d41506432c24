/* survey.h - before a rescue: asks the members of the old cluster whether they still run, and what they have. */
#pragma once

#include "replica/replica.h"

/* Prints the answers as lines of "dlockd --facts". Takes three seconds at most. 0 or -errno.
 * own: the member on this host, which is not asked; or 0. end: of the replica's log. scratch: a directory for a key. */
int survey_print(struct replica *replica, uint64_t own, struct raft_acked end, const char *scratch);

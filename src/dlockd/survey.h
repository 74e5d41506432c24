/* survey.h - before a rescue, asks the members of the old cluster whether they still run, and how new their logs are.
 *
 * A rescue is "dlockctl restore" or "dlockctl recover", and creates a new cluster. It must not create a second cluster
 * while the old one still has a majority (B1). The operator should also learn if another member has a newer log than
 * the log from which the new cluster would be made. */
#pragma once

#include "replica/replica.h"

/* Asks the members in the replica's configuration, and prints their answers as lines of "dlockd --facts". It takes up
 * to about three seconds, and returns 0 or -errno. "own" is the id of the member that is rescued, which is not asked.
 * Pass 0 if there is none. "end" is the end of the replica's log. "scratch" is a directory for a temporary key. */
int survey_print(struct replica *replica, uint64_t own, struct raft_acked end, const char *scratch);

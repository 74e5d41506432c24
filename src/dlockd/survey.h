/* survey.h - before a rescue, asks the members of the old cluster whether they still run, and how new their logs are.
 *
 * A rescue must not create a second cluster while the old one still has a majority (B1). The operator should also learn
 * if another member has a newer log than the one that is about to be rescued. */
#pragma once

#include "replica/replica.h"

/* Asks the members in the replica's configuration, and prints their answers as lines of "dlockd --facts". It takes at
 * most three seconds, and returns 0 or -errno. "own" is the member on this host, which is not asked, or 0. "end" is the
 * end of the replica's log. "scratch" is a directory for a temporary key. */
int survey_print(struct replica *replica, uint64_t own, struct raft_acked end, const char *scratch);

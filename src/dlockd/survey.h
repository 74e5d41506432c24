/* survey.h - before a rescue, asks the members of the old cluster whether they still run, and how new their logs are.
 *
 * A rescue is "dlockctl restore" or "dlockctl recover", and creates a new cluster. It must not create a second cluster
 * while the old one still has a majority (SAFETY.md B1). The operator should also learn if another member has a newer
 * log than the log from which the new cluster would be made. */
#pragma once

#include "replica/replica.h"

/* Asks the members in the replica's configuration, and prints their answers as lines of "dlockd --facts". It takes up
 * to about three seconds, and returns 0 or -errno. The parameters are:
 * - replica: the old cluster, as loaded from the database or the backup.
 * - own: the id of the member whose database is recovered. That member is not asked. Pass 0 for a backup.
 * - end: the term and index at which the replica's log ends. The logs of the members are compared with it.
 * - scratch: a directory for a temporary key. */
int survey_print(struct replica *replica, uint64_t own, struct raft_acked end, const char *scratch);

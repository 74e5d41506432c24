/* survey.h - before a rescue, asks the members of the old cluster whether they still run, and how new their logs are.
 *
 * A rescue is "dlockctl restore" or "dlockctl recover", and creates a new cluster. It must not create a second cluster
 * while the old one still has a majority (SAFETY.md B1). The operator should also learn if another member has a newer
 * log than the log from which the new cluster would be made. The output looks like this:
 *
 *   runs=follower-1 on web2     one line for each member that has answered: "runs", "works" or "succeeded"
 *   newer=follower-1 on web2    the member with the newest log, if that is newer than the rescued one
 *   silent=follower-2 on web3   the members on other hosts that have not answered
 *   addresses=10.0.0.1:7402 ... those of all members, with spaces between them
 *   has_trusted_key=1           the rescued member is no guest, and the cluster knows its public key
 *   members=3
 *   only_voter=0                whether the rescued member is the only one that votes
 *   guests_and_witnesses=0
 *   enough_voters=1             the voters that have answered, together with the rescued one, are a majority */
#pragma once

#include "replica/replica.h"

/* Asks the members in the replica's configuration, and prints their answers as lines of "dlockd --facts". It takes up
 * to about three seconds, and returns 0 or -errno. The parameters are:
 * - replica: the old cluster, as loaded from the database or the backup.
 * - own: the id of the member whose database is recovered. That member is not asked. Pass 0 for a backup.
 * - end: the term and index at which the replica's log ends. The logs of the members are compared with it.
 * - scratch: a directory for a temporary key. */
int survey_print(struct replica *replica, uint64_t own, struct raft_acked end, const char *scratch);

/* no_leader.h - why a node cannot get a change done, although enough voters are connected. */
#pragma once

#include "report/members.h"

/* A phrase with the reason and the remedy, in whole sentences. NULL: the node has a majority, or too few voters are
 * connected to it. */
const char *no_leader_explain(const struct dlock_status *status, const struct members *members);
/* A phrase such as "the disk of follower-1 on web2 hangs". NULL: no disk hangs, no map is damaged, and no leader is
 * known that commits nothing. */
const char *no_leader_find_stall(const struct dlock_status *status, const struct members *members);

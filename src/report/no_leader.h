/* no_leader.h - why a node cannot get a change done, other than for missing voters. */
#pragma once

#include "report/members.h"

/* False: the node is idle, or was removed. */
bool no_leader_is_member(const struct dlock_status *status);
/* The node is idle, and its links tell whether it needs an invite. */
bool no_leader_may_need_invite(const struct dlock_status *status);
/* Describes a node that is no member, in a phrase such as "The node follower-1 was removed from its cluster". */
const char *no_leader_describe_outsider(const struct dlock_status *status, const struct members *members);
/* A phrase with the command that ends this node for good. NULL: the node does not run in a unit of dlock. */
const char *no_leader_find_end_command(const struct dlock_status *status);

/* A phrase with the reason and the remedy, in whole sentences. NULL: the node has a majority, or too few voters are
 * connected to it for an unknown reason. */
const char *no_leader_explain(const struct dlock_status *status, const struct members *members);
/* A phrase that names the voters whose program is too old for a link, and the remedy. NULL: there is none. */
const char *no_leader_find_old_voters(const struct members *members);
/* A phrase such as "the disk of follower-1 on web2 hangs". NULL: no disk hangs, no map is damaged, and no leader is
 * known that commits nothing. */
const char *no_leader_find_stall(const struct dlock_status *status, const struct members *members);

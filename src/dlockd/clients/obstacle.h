/* obstacle.h - tells an operator why a transfer or a removal has failed.
 *
 * The leader's answer says only that a voter was not fit (SAFETY.md M15). This node may know more: that the voter is
 * absent, or that its disk hangs. A follower learns of these faults when they have lasted about ten seconds. Until
 * then, the reason lists what is possible. */
#pragma once

#include "replica/message.h"
#include "wire/wire.h"

struct daemon;

/* These replace the reason in "result" if they know a better one. "node" is the id of the member that the request has
 * named, or 0 if this node knew no such member. */
void obstacle_explain_transfer(const struct daemon *daemon, uint64_t node, enum admin_outcome outcome,
                               struct wire_result *result);
void obstacle_explain_removal(const struct daemon *daemon, uint64_t node, enum admin_outcome outcome,
                              struct wire_result *result);

/* host_users.h - lets the users of a host keep their locks when that host gets a new node.
 *
 * Locks belong to a user of one host. That host is known by its machine id (users.machine), or, if its node is a guest,
 * by a "guest id" (users.guest). A node that joins takes over the ids of the earlier members on its host. */
#pragma once

#include "replica/join_identity.h"

/* Returns the ids by which the users of the candidate's host are recognized (SAFETY.md K5). "replaced" is the member
 * whose place it takes, or NULL. */
struct raft_users join_identify_users(const struct raft_configuration *configuration,
                                      const struct join_clues *candidate, const struct raft_member *replaced);

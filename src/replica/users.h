/* users.h - lets users keep their client ids and locks when their host gets another node (SAFETY.md K5).
 *
 * A client id belongs to a principal, which names a user and its host. The host is identified in one of three ways: by
 * its machine id, by the id of its node if that node is a guest, or by its address if the client uses TCP. So a user
 * gets a new principal when the host becomes a guest, or stops being one. The client ids would still belong to the old
 * principal, and the user could no longer release their own locks.
 *
 * To prevent that, the configuration records for each member how its host is and was identified (struct raft_users,
 * which join_identity.c fills in). The new principal then "inherits" the client ids of the old one. */
#pragma once

#include "raft/configuration.h"

/* True if "principal" inherits the client ids of "owner", and so may use them. Both must be on the same host, and
 * "principal" must be the same user as "owner", or root. Any user of a guest may also use the client ids of clients
 * that connected over TCP from that guest's address. */
bool users_inherits(const struct raft_configuration *configuration, const char *principal, const char *owner);
/* Returns a member that runs on the principal's host, or NULL if none is known. Witnesses are skipped. */
const struct raft_member *users_find_member(const struct raft_configuration *configuration, const char *principal);
/* True if the principal belongs to a guest that has left the cluster, and no member has taken over that guest's node
 * id. */
bool users_is_left_behind(const struct raft_configuration *configuration, const char *principal);

/* users.h - lets users keep their client ids and locks when their host gets another node (K5).
 *
 * A client id belongs to a principal, which names a user and its host. The host is identified in one of three ways: by
 * its machine id, by the id of its node if that node is a guest, or by its address if the client uses TCP. So a user
 * gets a new principal when the host becomes a guest, or stops being one. The client ids would still belong to the old
 * principal, and the user could no longer release their own locks.
 *
 * To prevent that, the configuration records for each member how its host has been identified (struct raft_users). If
 * the host had a member before, the new member can inherit how that one identified the host: by the machine id, or by a
 * guest's node id. The leader then accepts the new principal in the place of the old one. */
#pragma once

#include "raft/configuration.h"

/* A node that the leader is about to admit as a member. */
struct users_newcomer {
        const struct raft_member *member;   /* the member that it will become */
        const struct raft_member *replaced; /* the member that it replaces, or NULL */
        const char *place;                  /* the name that its invite gives it, or "" */
        uint32_t machine;                   /* a hash of its machine id, which the newcomer reports */
        const char *address;                /* its address as the leader sees it, or NULL */
};

/* Returns how the host of a new member is identified, including what it inherits from earlier members. */
struct raft_users users_of_newcomer(const struct raft_configuration *configuration,
                                    const struct users_newcomer *newcomer);
/* True if "principal" may use a client id that belongs to the principal "owner". Both must be on the same host, and
 * "principal" must be the same user as "owner", or root. Any user of a guest may also use the client ids of clients
 * that connected over TCP from that guest's address. */
bool users_inherits(const struct raft_configuration *configuration, const char *principal, const char *owner);
/* Returns a member that runs on the principal's host, or NULL if none is known. Witnesses are skipped. */
const struct raft_member *users_find_member(const struct raft_configuration *configuration, const char *principal);
/* True if the principal belongs to a guest that has left the cluster, and no member has inherited that guest's node
 * id. */
bool users_is_left_behind(const struct raft_configuration *configuration, const char *principal);

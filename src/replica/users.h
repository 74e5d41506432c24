/* users.h - users keep what they have when their host gets another node (K5).
 *
 * The name of a user tells its host: by the machine id, by the id of a guest, or by an address. So a user gets another
 * name when its host becomes a guest, or stops being one. The configuration has all names that belong to one host. */
#pragma once

#include "raft/configuration.h"

struct users_newcomer {
        const struct raft_member *member;   /* what it will be */
        const struct raft_member *replaced; /* or NULL */
        const char *place;                  /* the name that its invite gives it; or "" */
        uint32_t machine;                   /* as the newcomer reports it */
        const char *address;                /* what the leader sees; or NULL */
};

/* The names that the users of a new member get, and those that they inherit. */
struct raft_users users_of_newcomer(const struct raft_configuration *configuration,
                                    const struct users_newcomer *newcomer);
/* The principal is the owner under another name of its host, or root of that host. */
bool users_inherits(const struct raft_configuration *configuration, const char *principal, const char *owner);
/* A member on the host of the principal. NULL: none is known. */
const struct raft_member *users_find_member(const struct raft_configuration *configuration, const char *principal);
/* The principal is a user of a guest, and its host has no node any more. */
bool users_is_left_behind(const struct raft_configuration *configuration, const char *principal);

/* join_identity.h - says which name a new member gets, and recognizes a host that was a member before.
 *
 * A node that asks to join is a "candidate". It normally has an "invite", which an operator has made. The invite may
 * name it, and may make it a "guest", a member that is not trusted. These functions change nothing. */
#pragma once

#include "replica/replica.h"

/* A check returns this outcome if it has no objection, and otherwise the reason for the refusal. */
#define JOIN_OK JOIN_WELCOME

/* All that tells who a candidate is. */
struct join_clues {
        const struct node_message *message; /* the candidate's own claims */
        const char *address;                /* where its link comes from, or NULL */
        const struct raft_invite *invite;   /* NULL if it has none */
        uint64_t host_hash;                 /* of its machine id and its IP address; 0 if that is unknown */
};

struct join_name {
        enum join_outcome outcome; /* JOIN_OK, JOIN_NAME_TAKEN or JOIN_CLUSTER_FULL */
        char text[LIMIT_NODE_NAME_BYTES + 1];
        bool may_choose; /* nothing determines the name, so the candidate may ask for another one */
};

/* Names a candidate that has an invite. absent_signer is the member whose key has signed the candidate's key. It is
 * NULL if there is none, or if that member is still connected. */
struct join_name join_name_invited(const struct replica *replica, const struct join_clues *candidate,
                                   const struct raft_member *absent_signer);

/* True if this former member has joined from the candidate's host. */
bool join_is_same_host(const struct raft_revoked *former, const struct join_clues *candidate);
/* Returns the newest former member with this name, or NULL. */
const struct raft_revoked *join_find_former_by_name(const struct raft_configuration *configuration, const char *name);

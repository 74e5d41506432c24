/* join_identity.h - says which name a new member gets, and by which ids the users of its host are known.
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

/* Returns the ids by which the users of the candidate's host are recognized (SAFETY.md K5). "replaced" is the member
 * whose place it takes, or NULL. */
struct raft_users join_identify_users(const struct raft_configuration *configuration,
                                      const struct join_clues *candidate, const struct raft_member *replaced);

/* join.h - a node that asks to join, as the leader sees it. Only join.c and join_identity.c use this header. */
#pragma once

#include "replica/replica.h"

/* A check returns this outcome if it has no objection, and otherwise the reason for the refusal. */
#define JOIN_OK JOIN_WELCOME

struct candidate {
        /* These fields come with the request. */
        const struct node_message *message; /* the candidate's own claims */
        const struct link_proof *proof;     /* the facts that its link has proved */
        const struct digest *invite_hash;   /* the hash of message->secret, by which the cluster knows the invite */
        bool may_join_uninvited;

        /* The leader fills in these fields while it decides. */
        const struct raft_invite *invite;   /* NULL: no invite was found for it */
        struct raft_member member;          /* the member that it will become */
        const struct raft_member *replaced; /* the member that it replaces, or NULL */
        bool may_choose_name;               /* it has an invite, and nothing else determines its name */
};

/* Sets member.name and may_choose_name of a candidate that has an invite. absent_signer is the member whose key has
 * signed the candidate's key. It is NULL if there is none, or if that member is still connected. */
enum join_outcome join_name_invited(const struct replica *replica, struct candidate *candidate,
                                    const struct raft_member *absent_signer);
/* Returns the ids by which the users of the candidate's host are recognized (K5). */
struct raft_users join_identify_users(const struct raft_configuration *configuration,
                                      const struct candidate *candidate);

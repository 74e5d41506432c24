/* join_judge.h - the leader decides whether a new node may become a member, and as which one.
 *
 * The new node is called the "candidate". The leader lets in three kinds:
 *
 * - A node with the code of an invite. The invite or the leader normally chooses its name (join_identity.c).
 * - A node on the leader's own host, which needs no invite if it runs as root or as the leader's user. It chooses its
 *   own name. With allow_insecure, nodes on other hosts may join in this way too.
 * - The successor of a member, which shows a signature made with that member's key, and takes over its name.
 *
 * If a member already has the name, the candidate may replace it, but never while that member is connected
 * (SAFETY.md K6).
 *
 * A member can have a role. A "witness" votes but has no clients, a "guest" is not trusted and never votes, and the
 * "preferred" member should lead. Each key here is the hash of a public key. */
#pragma once

#include "replica/join_identity.h"

struct candidate {
        const struct node_message *message; /* the candidate's own claims */
        /* The facts that its link has proved. proof->signer is the key that has signed its key, if any, such as that of
         * an earlier node on its host. */
        const struct link_proof *proof;
        const struct digest *invite_hash; /* the hash of its code, by which the cluster knows the invite */
        struct digest key;                /* the key that it would have as a member; it may be null */
        bool may_join_uninvited;
};

/* The pointers lead into the configuration, which lists the members and the invites. They are valid until it
 * changes. */
struct join_verdict {
        enum join_outcome outcome;        /* JOIN_OK, or the reason for the refusal */
        const struct raft_invite *invite; /* NULL if the candidate has none. It is also set with JOIN_USED */

        /* These count only with JOIN_OK. */
        struct raft_member member;          /* what the candidate becomes, still without an id */
        const struct raft_member *replaced; /* the member whose place it takes, or NULL */
        bool may_choose_name;               /* it has an invite, and nothing else determines its name */
};

/* Changes nothing. join.c acts on the verdict. */
struct join_verdict join_judge(const struct replica *replica, const struct candidate *candidate);

/* True if the member is this node, or has a link to it. */
bool join_is_connected(const struct replica *replica, const struct raft_member *member);

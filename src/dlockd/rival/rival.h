/* rival.h - after a rescue, the old cluster must not keep running beside the new one (B5, B6).
 *
 * A rescue is "dlockctl recover" or "dlockctl restore". It turns one node, the "rescued node", into a new cluster. To
 * "call" a node means to open a short network connection that asks for its cluster and key (call.h).
 *
 * Hosts that seemed lost may come back with a majority. Their cluster and the rescued one are then rivals: both grant
 * the same locks. The ids of the two clusters show that they are related (format/lineage.h). They meet in two ways:
 *
 * - An old node dials the rescued node, which it still takes for a member, and is refused.
 * - The rescued node calls the voters of the old cluster. This is needed because the old voters may never dial it. They
 *   do not dial a member that was stopped cleanly, and they do not know the address of a new host.
 *
 * Either way, both sides list a problem. But anybody can claim to be a rival, so a claim alone stops no node. The old
 * node first gets a proof from the rescued node, which was one of its fellow members. The old node's log still has that
 * member's address and the hash of its public key. The old node calls that address. If the answering node owns that
 * key, and is in a cluster that replaces the old one, the old node stops for good (ended.h).
 *
 * This works after "dlockctl recover", because a recovered node keeps its key. A node that was restored from a backup
 * has a new key, so it can give no such proof.
 *
 * If two voters are recovered at once, each calls the other, and gets the same proof. Such "twins" have equal rights,
 * so a rule decides which of them ends before it grants a lock (B7). */
#pragma once

#include "dlockd/rival/call.h"
#include "dlockd/rival/ended.h"
#include "replica/replica.h"

/* The replaced cluster may itself come from a rescue. So the list has room for the voters of two old clusters. */
#define FORMER_VOTERS_MAX ((size_t)2 * LIMIT_VOTERS)

/* The content of the file "former-voters": the voters of the cluster that a rescue has replaced.
 * tests/formats/files.txt pins the bytes. */
struct former_voters {
        struct id128 new_cluster;
        char addresses[FORMER_VOTERS_MAX][LIMIT_ADDRESS_BYTES + 1]; /* "": no voter */
        /* Null after a restore, and for the voters of an earlier rescue. A file of version 1.5.0 ends before them. */
        struct digest keys[FORMER_VOTERS_MAX];
};

struct rival {
        /* For the rescued node: the old voters, and one connection to each of them. */
        struct former_voters former;
        struct call former_calls[FORMER_VOTERS_MAX];
        /* For each old voter, the id of its new cluster if its last answer showed it to be a twin; else null. */
        struct id128 twins[FORMER_VOTERS_MAX];

        /* For an old node: the connection that asks a member for the proof. */
        struct call member_call;
        uint64_t member;            /* the member that member_call asks */
        struct successor successor; /* the address and the key hash of that member, from the log */
        uint64_t proved_at;         /* when that member proved that its cluster replaces this one; 0: no proof */

        char seen_where[LIMIT_ADDRESS_BYTES + 1]; /* the address of the rival that the problem names */
        uint64_t seen_at;                         /* when that rival was last seen; 0: no problem is listed */
};

/* Saves the addresses of the old cluster's voters, during a rescue. "old" is the replica of the old cluster. "own" is
 * the id of the recovered member, which is left out, or 0 for a restore. Returns 0 or -errno. */
int rival_save_voters(const char *directory, struct replica *old, uint64_t own, struct id128 new_cluster);

/* Loads the file "former-voters", if a rescue has written one. */
void rival_start(struct daemon *daemon);
/* Advances the connections to the old voters, and the one that asks for the proof. It also ends the problem when no
 * rival has been seen for a while. */
void rival_tick(struct daemon *daemon);
/* Stops this node if it has the proof that it was replaced. Run it in each iteration before any request is decided.
 * Otherwise a node that has just become the leader could grant locks although it has the proof. */
void rival_end_if_replaced(struct daemon *daemon);
void rival_done(struct rival *rival);

/* The hub calls this when a node of another cluster has dialled this one. */
void rival_on_foreign(void *context, struct id128 cluster, const char *host, const struct link_proof *caller);
/* Asks a member for the proof. The hub calls this when that member has refused this node's link. */
void rival_ask_for_proof(void *context, uint64_t node);

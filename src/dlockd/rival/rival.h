/* rival.h - after a rescue, the old cluster must not keep running beside the new one (SAFETY.md B5, B6).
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
 * rival.c has the side of the old node, and drives two other parts. rescued.h has the side of the rescued node, and
 * sighting.h lists the problem. */
#pragma once

#include "dlockd/rival/call.h"
#include "dlockd/rival/ended.h"
#include "dlockd/rival/rescued.h"
#include "dlockd/rival/sighting.h"

/* An old node asks one member at a time for the proof. Only rival.c changes these fields. */
struct rival_proof {
        struct call call;
        uint64_t member;            /* the id of the member that is asked */
        struct successor successor; /* its address and the hash of its key, from the log */
        bool is_given;              /* it has proved that its cluster replaces this one */
        uint64_t given_at;
};

struct rival {
        struct rival_proof proof;
        struct rescued rescued;
        struct sighting sighting;
};

/* Loads the file "former-voters", if a rescue has written one. */
void rival_start(struct daemon *daemon);
/* Advances the connections to the old voters, and the one that asks for the proof. It also ends the problem when no
 * rival has been seen for a while. */
void rival_tick(struct daemon *daemon);
/* Stops this node if it has the proof that it was replaced. Run it in each iteration before any request is decided.
 * Otherwise a node that has just become the leader could grant locks although it has the proof. */
void rival_end_if_replaced(struct daemon *daemon);
void rival_done(struct rival *rival);

/* The hub, which owns the links to other nodes, calls this when a node of another cluster has dialled this one from the
 * IP address "host". "context" is the struct daemon. */
void rival_on_foreign(void *context, struct id128 cluster, const char *host, const struct link_proof *caller);
/* Asks a member for the proof. The hub calls this when that member has refused this node's link. */
void rival_ask_for_proof(void *context, uint64_t node);

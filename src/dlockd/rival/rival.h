/* rival.h - after a rescue, the old cluster must not go on beside the new one (B5, B6).
 *
 * Hosts that seemed lost may come back with a majority. Their cluster and the rescued one are then rivals: both grant
 * the same locks. Their ids show that they are related (format/lineage.h), and they meet in two ways:
 *
 * - An old node dials the rescued one as a member, and is refused.
 * - The rescued node calls the voters of the old cluster. They would not dial it if it was stopped cleanly before, or
 *   if it is on a new host.
 *
 * Either way, both sides list a problem. Anybody can claim to be a rival, so a claim ends no node. Instead, the old
 * node calls the member at the address in its log. A recovered node keeps its key. If it proves that key there, and is
 * in a cluster that replaces the old one, the old node ends (ended.h). A restored node has a new key, and no proof. */
#pragma once

#include "dlockd/rival/call.h"
#include "dlockd/rival/ended.h"
#include "replica/replica.h"

/* Enough for two rescues in a row. */
#define FORMER_VOTERS_MAX ((size_t)2 * LIMIT_VOTERS)

/* The voters of the cluster that a rescue has replaced, as the file has them. */
struct former_voters {
        struct id128 new_cluster;
        char addresses[FORMER_VOTERS_MAX][LIMIT_ADDRESS_BYTES + 1]; /* "": no voter */
};

struct rival {
        struct former_voters former;
        struct call former_calls[FORMER_VOTERS_MAX];

        struct call member_call;
        uint64_t member;            /* whom that call asks */
        struct successor successor; /* what the log says about this member */
        uint64_t proved_at;         /* when it proved that it has replaced this cluster; 0: it has not */

        char seen_where[LIMIT_ADDRESS_BYTES + 1]; /* the rival that the problem names */
        uint64_t seen_at;                         /* 0: there is no problem */
};

/* For a rescue: saves the addresses of the old cluster's voters, except that of member own. 0 or -errno. */
int rival_save_voters(const char *directory, struct replica *old, uint64_t own, struct id128 new_cluster);

void rival_start(struct daemon *daemon);
void rival_tick(struct daemon *daemon);
void rival_done(struct rival *rival);

/* For the hub. */
void rival_on_foreign(void *context, struct id128 cluster, const char *host, const struct link_proof *proof);
void rival_on_refused(void *context, uint64_t node);

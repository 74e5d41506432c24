/* rival.c - a node of an old cluster asks for the proof that it was replaced, and ends when it has it. */
#include "dlockd/rival/rival.h"

#include <stdio.h>

#include "dlockd/daemon.h"
#include "format/lineage.h"

/* How long a node that has the proof waits for news from the other members. judge_proof gives the reason. */
#define HEAR_MEMBERS_MS 3000

/* Returns the member with this id. Returns NULL if the node is no longer a member, or is a guest. A guest is a member
 * on an untrusted host, which must have no say in the cluster (SAFETY.md K4). */
static const struct raft_member *find_trusted(const struct daemon *daemon, uint64_t node)
{
        const struct raft_member *member = raft_configuration_find(replica_members(daemon->replica), node);

        return member && !member->guest ? member : NULL;
}

/* --- getting the proof --- */

void rival_ask_for_proof(void *context, uint64_t node)
{
        struct daemon *daemon = context;
        struct rival_proof *proof = &daemon->rival.proof;
        const struct caller caller = { .loop = daemon->loop, .key = daemon->key, .name = daemon->config.name };
        const struct raft_member *member = find_trusted(daemon, node);
        const char *address = replica_address(daemon->replica, node);
        const char *host = replica_host_name(daemon->replica, node);

        if (!member || !address)
                return;
        if (proof->call.is_open || proof->is_given)
                return;
        if (host[0] == '\0')
                host = member->name;

        proof->member = node;
        proof->successor = (struct successor){ .old_cluster = daemon->identity.cluster, .key = member->key };
        (void)snprintf(proof->successor.address, sizeof(proof->successor.address), "%s", address);
        (void)snprintf(proof->successor.host, sizeof(proof->successor.host), "%s", host);
        call_start(&proof->call, &caller, address, daemon->now);
}

/* Returns the member whose key the caller has proved, or NULL. A caller without TLS has proved no key. */
static const struct raft_member *recognize_caller(const struct daemon *daemon, const struct link_proof *caller)
{
        if (digest_is_null(&caller->key))
                return NULL;
        return raft_configuration_find_key(replica_members(daemon->replica), &caller->key);
}

void rival_on_foreign(void *context, struct id128 cluster, const char *host, const struct link_proof *caller)
{
        struct daemon *daemon = context;
        const struct raft_member *member = recognize_caller(daemon, caller);

        if (!sighting_is_rival(daemon, cluster))
                return;
        /* A node on another host must use TLS, unless allow_insecure is set. */
        if (!daemon_heeds_caller(daemon, caller))
                return;
        if (member && member->guest)
                return;

        sighting_report(daemon, cluster, host);
        /* "dlockctl recover" may have turned this member into the new cluster. */
        if (member)
                rival_ask_for_proof(daemon, member->id);
}

/* Evaluates the call that rival_ask_for_proof has started. */
static void take_answer(struct daemon *daemon, struct rival_proof *proof)
{
        const struct id128 cluster = proof->call.cluster;
        const bool has_key_of_member = digest_equal(&proof->call.key, &proof->successor.key);

        if (!sighting_is_rival(daemon, cluster))
                return;
        sighting_report(daemon, cluster, proof->successor.address);
        if (has_key_of_member && lineage_replaces(cluster, daemon->identity.cluster)) {
                proof->is_given = true;
                proof->given_at = daemon->now;
        }
}

/* --- acting on the proof --- */

enum verdict { VERDICT_DISCARD_PROOF, VERDICT_WAIT, VERDICT_END_NODE };

static enum verdict judge_proof(const struct daemon *daemon, const struct rival_proof *proof)
{
        /* A removed member still has its key, so it can give a proof. But it must not be able to stop this cluster. */
        if (!find_trusted(daemon, proof->member))
                return VERDICT_DISCARD_PROOF;

        /* The member has linked to this node again, so it is still in this cluster. */
        if (peer_hub_is_linked(daemon->hub, proof->member))
                return VERDICT_DISCARD_PROOF;

        /* A leader has the newest list of members, and would keep granting locks while it waited. */
        if (raft_role(replica_raft(daemon->replica)) == RAFT_LEADER)
                return VERDICT_END_NODE;

        /* Any other node may have missed the removal of the member, so the others get time to tell it. */
        if (daemon->now < proof->given_at + HEAR_MEMBERS_MS)
                return VERDICT_WAIT;

        return VERDICT_END_NODE;
}

void rival_end_if_replaced(struct daemon *daemon)
{
        struct rival_proof *proof = &daemon->rival.proof;

        /* A rescued node can be replaced too, by a "twin": another voter that was recovered at the same time. */
        rescued_end_if_twin_wins(&daemon->rival.rescued, daemon);

        if (!proof->is_given)
                return;
        switch (judge_proof(daemon, proof)) {
        case VERDICT_DISCARD_PROOF:
                proof->is_given = false;
                break;
        case VERDICT_WAIT:
                break;
        case VERDICT_END_NODE:
                ended_end_node(daemon, &proof->successor);
                break;
        }
}

/* --- start, ticks and end --- */

void rival_start(struct daemon *daemon)
{
        rescued_start(&daemon->rival.rescued, daemon);
}

void rival_tick(struct daemon *daemon)
{
        struct rival *rival = &daemon->rival;

        rescued_tick(&rival->rescued, daemon);

        const bool has_call_ended = call_tick(&rival->proof.call, daemon->now);
        if (has_call_ended)
                take_answer(daemon, &rival->proof);

        sighting_tick(&rival->sighting, daemon->now);
}

void rival_done(struct rival *rival)
{
        rescued_done(&rival->rescued);
        call_done(&rival->proof.call);
}

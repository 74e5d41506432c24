/* rival.c - detects a rival, which is the cluster that this one has replaced, or one that has replaced this one.
 *
 * rival.h describes the mechanism. This file has both sides: a rescued node connects to the old voters, and an old node
 * connects to a member to check whether it has been replaced. Such a short connection is a "call" (call.h).
 *
 * There are two kinds of call. One "asks" for the cluster and the key of the other node. The other only "tells" that
 * node of this cluster. A rival refuses it, so it brings no answer.
 *
 * If two voters are recovered at the same time, each new cluster replaces the other. They are called "twins".
 * A rescued cluster grants no lock until the old leases have expired. Twins use that wait to settle which one ends. */
#include "dlockd/rival/rival.h"

#include <stdio.h>
#include <string.h>

#include "base/diag.h"
#include "base/message.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"
#include "dlockd/daemon.h"
#include "format/lineage.h"
#include "trouble/report.h"

#define FILE_NAME "former-voters"
#define TROUBLE_KEY "second-cluster"
#define CALL_AGAIN_MS 1000
/* The problem ends if no rival was seen for this long. A running rival is seen every few seconds. */
#define GONE_MS 8000
/* After a node has got the proof that it was replaced, it waits this long before it stops. A leader does not wait.
 * rival_end_if_replaced gives the reason. */
#define HEAR_MEMBERS_MS 3000
/* If both twins still run this long before this one's first grant, this one ends. See end_if_twin_wins. */
#define LAST_MOMENT_MS 500

enum call_kind { CALL_ASKS, CALL_TELLS };

static void start_call(const struct daemon *daemon, struct call *call, enum call_kind kind, const char *address)
{
        struct caller caller = { .loop = daemon->loop, .key = daemon->key, .name = daemon->config.name };

        if (kind == CALL_TELLS) {
                caller.cluster = daemon->identity.cluster;
                caller.node = daemon->identity.node;
        }
        call_start(call, &caller, address, daemon->now);
}

/* --- while two rivals reach each other, both list a problem (B6) --- */

/* Returns true if the given cluster has replaced this node's cluster, or the other way round. */
static bool is_rival(const struct daemon *daemon, struct id128 cluster)
{
        struct id128 own = daemon->identity.cluster;

        return !id128_is_null(cluster) && (lineage_replaces(own, cluster) || lineage_replaces(cluster, own));
}

/* Lists the problem of a second cluster. The parameter "where" is the address of the rival node that was just seen.
 *
 * The text of the problem names one address, but the rival may have several nodes. The text should not keep switching
 * between them. So another address replaces the named one only if that node has not been seen for GONE_MS / 2. */
static void report_rival(struct daemon *daemon, struct id128 cluster, const char *where)
{
        const char *what = lineage_replaces(cluster, daemon->identity.cluster)
                                   ? "a cluster that was restored or recovered from the same data"
                                   : "a node of the cluster that this one replaces";
        struct rival *rival = &daemon->rival;

        if (rival->seen_at == 0)
                diag_explained(DIAG_WARNING, MESSAGE_SECOND_CLUSTER, "%s runs at %s", what, where);
        else if (strcmp(where, rival->seen_where) != 0 && daemon->now < rival->seen_at + GONE_MS / 2)
                return;
        rival->seen_at = daemon->now;
        (void)snprintf(rival->seen_where, sizeof(rival->seen_where), "%s", where);
        trouble_report((struct trouble_report){ .key = TROUBLE_KEY, .command = "man dlock-operations" },
                       "%s has seen a second cluster: %s runs at %s, so a lock can have two holders. "
                       "Let the hosts of one cluster join the other",
                       daemon->config.name, what, where);
}

/* --- the new cluster connects to the old one --- */

/* Loads the file of former voters. An interrupted or undone rescue leaves the file behind, so it counts only if it
 * names this node's cluster. */
static void load_voters(const char *directory, struct id128 cluster, struct former_voters *ret_former)
{
        const char *path = PATH_IN(directory, FILE_NAME);
        const bool has_keys = file_read(path, ret_former, sizeof(*ret_former));
        /* A file of version 1.5.0 ends before the keys, so only a shorter read succeeds. */
        const bool has_addresses = has_keys || file_read(path, ret_former, offsetof(struct former_voters, keys));

        if (!has_keys)
                memset(ret_former->keys, 0, sizeof(ret_former->keys));
        if (!has_addresses || !id128_equal(ret_former->new_cluster, cluster))
                *ret_former = (struct former_voters){};
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++)
                ret_former->addresses[i][LIMIT_ADDRESS_BYTES] = 0;
}

/* Adds the address to the list, unless it is there already or the list is full. Adding "" changes nothing. */
static void add_voter(struct former_voters *former, const char *address, struct digest key)
{
        for (size_t i = 0; i < FORMER_VOTERS_MAX && strcmp(former->addresses[i], address) != 0; i++)
                if (!*former->addresses[i]) {
                        former->keys[i] = key;
                        (void)snprintf(former->addresses[i], sizeof(former->addresses[i]), "%s", address);
                        return;
                }
}

/* The old cluster may itself come from an earlier rescue. The voters that were lost before the earlier rescue can still
 * come back. So their addresses are kept too. */
int rival_save_voters(const char *directory, struct replica *old, uint64_t own, struct id128 new_cluster)
{
        const struct raft_configuration *members = raft_configuration(replica_raft(old));
        struct former_voters former = { .new_cluster = new_cluster }, earlier;
        bool is_recovery = own != 0; /* only recovered nodes can be twins, so a restore needs no keys */

        for (const struct raft_member *member = members->members; member < members->members + members->count; member++)
                if (member->standing == RAFT_VOTER && member->id != own)
                        add_voter(&former, replica_address(old, member->id) ?: "",
                                  is_recovery ? member->key : (struct digest){});
        load_voters(directory, replica_cluster(old), &earlier);
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++)
                add_voter(&former, earlier.addresses[i], (struct digest){});
        return *former.addresses[0] ? file_replace(directory, FILE_NAME, &former, sizeof(former), 0600) : 0;
}

void rival_start(struct daemon *daemon)
{
        load_voters(daemon->config.directory, daemon->identity.cluster, &daemon->rival.former);
}

static bool is_address_of_member(const struct daemon *daemon, const char *address)
{
        const struct raft_configuration *members = replica_members(daemon->replica);

        for (size_t i = 0; i < members->count; i++)
                if (strcmp(replica_address(daemon->replica, members->members[i].id) ?: "", address) == 0)
                        return true;
        return false;
}

/* Returns true if this rescued cluster will grant no lock for more than "ms" from now. */
static bool waits_to_grant(const struct daemon *daemon, uint64_t ms)
{
        return lock_table_quiet_until(replica_table(daemon->replica)) > replica_cluster_ms(daemon->replica) + ms;
}

/* A former voter is a twin if it proves its old key, and is in a cluster that replaces this one. That counts only until
 * this cluster begins to grant. */
static void record_whether_twin(struct daemon *daemon, size_t voter)
{
        struct rival *rival = &daemon->rival;
        const struct call *call = &rival->former_calls[voter];
        bool is_twin = lineage_replaces(call->cluster, daemon->identity.cluster) && !digest_is_null(&call->key) &&
                       digest_equal(&call->key, &rival->former.keys[voter]);

        rival->twins[voter] = is_twin && waits_to_grant(daemon, 0) ? call->cluster : (struct id128){};
}

/* Evaluates a call that has asked a former voter. If the voter is in a rival cluster, a second call tells it of this
 * cluster, so that both sides list the problem. */
static void take_answer_of_voter(struct daemon *daemon, size_t voter)
{
        struct call *call = &daemon->rival.former_calls[voter];

        record_whether_twin(daemon, voter);
        if (is_rival(daemon, call->cluster)) {
                report_rival(daemon, call->cluster, daemon->rival.former.addresses[voter]);
                start_call(daemon, call, CALL_TELLS, daemon->rival.former.addresses[voter]);
        }
}

/* Asks a voter of the old cluster, about once a second, which cluster it is in. */
static void call_former_voter(struct daemon *daemon, size_t voter)
{
        struct call *call = &daemon->rival.former_calls[voter];
        const char *address = daemon->rival.former.addresses[voter];
        const bool has_ended = call_tick(call, daemon->now);

        if (has_ended && !call->only_tells)
                take_answer_of_voter(daemon, voter);
        /* Once other nodes have joined this cluster, it no longer ends in favour of a twin. */
        if (replica_members(daemon->replica)->count > 1)
                daemon->rival.twins[voter] = (struct id128){};

        /* The address may belong to a member of this cluster by now. That member may have been stopped on purpose, and
         * a call to its socket would make systemd start it. */
        const bool is_due = !call->is_open && daemon->now >= call->started_at + CALL_AGAIN_MS;
        if (is_due && !is_address_of_member(daemon, address))
                start_call(daemon, call, CALL_ASKS, address);
}

/* --- a node of the old cluster asks for the proof (B5) --- */

/* Returns the member with this id. Returns NULL if the node is no longer a member, or is a guest, which is not trusted
 * (K4). */
static const struct raft_member *find_trusted(const struct daemon *daemon, uint64_t node)
{
        const struct raft_member *member = raft_configuration_find(replica_members(daemon->replica), node);

        return member && !member->guest ? member : NULL;
}

/* Calls a member that may have been recovered, to find out whether it is in a new cluster now. take_proof evaluates the
 * answer. */
void rival_ask_for_proof(void *context, uint64_t node)
{
        struct daemon *daemon = context;
        struct rival *rival = &daemon->rival;
        const struct raft_member *member = find_trusted(daemon, node);
        const char *address = replica_address(daemon->replica, node), *host = replica_host_name(daemon->replica, node);

        if (!member || !address || rival->member_call.is_open || rival->proved_at != 0)
                return;
        rival->member = node;
        rival->successor = (struct successor){ .old_cluster = daemon->identity.cluster, .key = member->key };
        (void)snprintf(rival->successor.address, sizeof(rival->successor.address), "%s", address);
        (void)snprintf(rival->successor.host, sizeof(rival->successor.host), "%s", *host ? host : member->name);
        start_call(daemon, &rival->member_call, CALL_ASKS, address);
}

/* A node of another cluster has dialled this node. If that cluster is a rival, this function lists the problem, with
 * two exceptions. It ignores a node on another host that does not use TLS, unless allow_insecure is set
 * (daemon_heeds_caller). It also ignores a node that has the key of one of our guests, because guests are not trusted
 * (K4).
 *
 * If the node has the key of any other member, "dlockctl recover" may have turned that member into a new cluster. So
 * the function then also asks that member for the proof (rival.h). */
void rival_on_foreign(void *context, struct id128 cluster, const char *host, const struct link_proof *caller)
{
        struct daemon *daemon = context;
        /* A node that has dialled without TLS has proved no key, and so is not recognized as a member. */
        bool has_key = !digest_is_null(&caller->key);
        const struct raft_member *member =
                has_key ? raft_configuration_find_key(replica_members(daemon->replica), &caller->key) : NULL;

        if (!is_rival(daemon, cluster) || !daemon_heeds_caller(daemon, caller) || (member && member->guest))
                return;
        report_rival(daemon, cluster, host);
        if (member)
                rival_ask_for_proof(daemon, member->id);
}

/* Evaluates the call that rival_ask_for_proof has started. The answer is the proof if it comes from a cluster that
 * replaces this one, and from a node that owns the member's key. */
static void take_proof(struct daemon *daemon)
{
        struct rival *rival = &daemon->rival;
        const struct call *call = &rival->member_call;

        if (!is_rival(daemon, call->cluster))
                return;
        report_rival(daemon, call->cluster, rival->successor.address);
        if (lineage_replaces(call->cluster, daemon->identity.cluster) &&
            digest_equal(&call->key, &rival->successor.key))
                rival->proved_at = daemon->now;
}

/* --- the node ends (B5, B7) --- */

/* This former voter was a twin at its last answer, and only one of two twins may grant locks (B7). So the twin with the
 * lower cluster id ends at once. It then answers no more calls, and the higher one forgets it.
 *
 * But the lower twin does not end if it was granting locks already when the two met. So if the higher twin has not
 * forgotten it by the last moment of its own wait, the higher one ends instead. */
static void end_if_twin_wins(struct daemon *daemon, size_t voter)
{
        const struct rival *rival = &daemon->rival;
        struct successor twin = { .old_cluster = daemon->identity.cluster, .key = rival->former.keys[voter] };
        bool has_higher_id = memcmp(&daemon->identity.cluster, &rival->twins[voter], sizeof(struct id128)) > 0;
        struct address address = { 0 };

        if (has_higher_id && waits_to_grant(daemon, LAST_MOMENT_MS))
                return;
        (void)strcpy(twin.address, rival->former.addresses[voter]);
        (void)address_parse(twin.address, 0, &address);
        (void)text_add(twin.host, sizeof(twin.host), "%s", address.host);
        ended_end_node(daemon, &twin);
}

/* Stops a rescued node if it loses against a twin. Stops an old node if a member has proved that its new cluster
 * replaces this one. That proof is discarded in two cases:
 * - The member has linked to this node again, so it is still in this cluster.
 * - The member was removed from this cluster. A removed member still has its key, so it could give a proof, but it must
 *   not be able to stop this cluster.
 *
 * This node may not have heard of such a removal yet. So it first waits for HEAR_MEMBERS_MS, in which the other members
 * can tell it. A leader stops at once: it has the newest list of members, and would keep granting locks while it
 * waited. */
void rival_end_if_replaced(struct daemon *daemon)
{
        struct rival *rival = &daemon->rival;

        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++)
                if (*rival->former.addresses[i] && !id128_is_null(rival->twins[i]))
                        end_if_twin_wins(daemon, i);

        if (rival->proved_at == 0)
                return;
        if (!find_trusted(daemon, rival->member) || peer_hub_is_linked(daemon->hub, rival->member))
                rival->proved_at = 0;
        else if (raft_role(replica_raft(daemon->replica)) == RAFT_LEADER ||
                 daemon->now >= rival->proved_at + HEAR_MEMBERS_MS)
                ended_end_node(daemon, &rival->successor);
}

/* --- from time to time --- */

void rival_tick(struct daemon *daemon)
{
        struct rival *rival = &daemon->rival;

        for (size_t i = 0; i < FORMER_VOTERS_MAX && *rival->former.addresses[i]; i++)
                call_former_voter(daemon, i);
        if (call_tick(&rival->member_call, daemon->now))
                take_proof(daemon);
        if (rival->seen_at != 0 && daemon->now >= rival->seen_at + GONE_MS) {
                rival->seen_at = 0;
                trouble_end(TROUBLE_KEY);
        }
}

void rival_done(struct rival *rival)
{
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++)
                call_done(&rival->former_calls[i]);
        call_done(&rival->member_call);
}

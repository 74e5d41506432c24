/* rescued.c - calls the former voters, and decides which of two twins ends. */
#include "dlockd/rival/rescued.h"

#include <string.h>

#include "base/text.h"
#include "dlockd/daemon.h"
#include "format/lineage.h"

#define CALL_AGAIN_MS 1000
/* If both twins still run this long before this one's first grant, this one ends. */
#define LAST_MOMENT_MS 500

void rescued_start(struct rescued *rescued, const struct daemon *daemon)
{
        struct former_voters former;

        rival_load_voters(daemon->config.directory, daemon->identity.cluster, &former);
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++) {
                if (former.addresses[i][0] == '\0')
                        break;
                memcpy(rescued->voters[i].address, former.addresses[i], sizeof(rescued->voters[i].address));
                rescued->voters[i].key = former.keys[i];
                rescued->voter_count++;
        }
}

void rescued_done(struct rescued *rescued)
{
        for (size_t i = 0; i < rescued->voter_count; i++)
                call_done(&rescued->voters[i].call);
}

/* --- twins --- */

/* Returns true if this rescued cluster will grant no lock for more than "ms" from now. */
static bool waits_to_grant(const struct daemon *daemon, uint64_t ms)
{
        return lock_table_quiet_until(replica_table(daemon->replica)) > replica_cluster_ms(daemon->replica) + ms;
}

/* A former voter is a twin if it has proved its old key, and is in a cluster that replaces this one. */
static bool has_answered_as_twin(const struct daemon *daemon, const struct watched_voter *voter)
{
        const struct call *call = &voter->call;
        const bool has_old_key = !digest_is_null(&call->key) && digest_equal(&call->key, &voter->key);

        return has_old_key && lineage_replaces(call->cluster, daemon->identity.cluster);
}

/* These are the first three rows of the table in rescued.h. In the fourth, no twin is recorded. */
static bool loses_against_twin(const struct daemon *daemon, struct id128 twin_cluster)
{
        const bool has_higher_id = memcmp(&daemon->identity.cluster, &twin_cluster, sizeof(twin_cluster)) > 0;

        /* The twin with the lower id ends at once. It then answers no more calls, and the higher one forgets it. */
        if (!has_higher_id)
                return true;

        /* But the lower twin does not end if it was granting locks already when the two met. So if it is still there in
         * the last moment of this node's wait, this node ends instead. */
        return !waits_to_grant(daemon, LAST_MOMENT_MS);
}

static void end_in_favour_of(struct daemon *daemon, const struct watched_voter *voter)
{
        struct successor twin = { .old_cluster = daemon->identity.cluster, .key = voter->key };
        struct address address = { 0 };

        (void)strcpy(twin.address, voter->address);
        (void)address_parse(twin.address, 0, &address);
        (void)text_add(twin.host, sizeof(twin.host), "%s", address.host);
        ended_end_node(daemon, &twin);
}

void rescued_end_if_twin_wins(const struct rescued *rescued, struct daemon *daemon)
{
        for (size_t i = 0; i < rescued->voter_count; i++) {
                const struct watched_voter *voter = &rescued->voters[i];

                if (!id128_is_null(voter->twin_cluster) && loses_against_twin(daemon, voter->twin_cluster))
                        end_in_favour_of(daemon, voter);
        }
}

/* --- calls --- */

/* Asks for the voter's cluster and key. This call names no cluster, so a node of any cluster answers it. */
static void ask_voter(const struct daemon *daemon, struct watched_voter *voter)
{
        const struct caller caller = { .loop = daemon->loop, .key = daemon->key, .name = daemon->config.name };

        call_start(&voter->call, &caller, voter->address, daemon->now);
}

/* Tells a rival of this cluster, so that it lists the problem too. It refuses this call, so there is no answer. */
static void tell_voter(const struct daemon *daemon, struct watched_voter *voter)
{
        const struct caller caller = {
                .loop = daemon->loop,
                .key = daemon->key,
                .name = daemon->config.name,
                .cluster = daemon->identity.cluster,
                .node = daemon->identity.node,
        };

        call_start(&voter->call, &caller, voter->address, daemon->now);
}

/* Evaluates a call of ask_voter. If nobody has answered, the cluster is null. */
static void take_answer(struct daemon *daemon, struct watched_voter *voter)
{
        const struct id128 cluster = voter->call.cluster;

        /* A twin counts only until this cluster begins to grant. */
        if (has_answered_as_twin(daemon, voter) && waits_to_grant(daemon, 0))
                voter->twin_cluster = cluster;
        else
                voter->twin_cluster = (struct id128){};

        if (sighting_is_rival(daemon, cluster)) {
                sighting_report(daemon, cluster, voter->address);
                tell_voter(daemon, voter);
        }
}

static bool is_address_of_member(const struct daemon *daemon, const char *address)
{
        const struct raft_configuration *members = replica_members(daemon->replica);

        for (size_t i = 0; i < members->count; i++)
                if (strcmp(replica_address(daemon->replica, members->members[i].id) ?: "", address) == 0)
                        return true;
        return false;
}

static bool is_time_to_ask(const struct daemon *daemon, const struct watched_voter *voter)
{
        if (call_get_state(&voter->call) != CALL_IDLE || daemon->now < voter->call.started_at + CALL_AGAIN_MS)
                return false;

        /* The address may belong to a member of this cluster by now. That member may have been stopped on purpose, and
         * a call to its socket would make systemd start it. */
        return !is_address_of_member(daemon, voter->address);
}

/* The call to a voter goes from idle to asking, then to telling if the voter is a rival, and back to idle. */
static void watch_voter(struct daemon *daemon, struct watched_voter *voter)
{
        switch (call_get_state(&voter->call)) {
        case CALL_IDLE:
                break;
        case CALL_ASKING: {
                const bool has_ended = call_tick(&voter->call, daemon->now);

                if (has_ended)
                        take_answer(daemon, voter);
                break;
        }
        case CALL_TELLING:
                (void)call_tick(&voter->call, daemon->now);
                break;
        }

        /* Once other nodes have joined this cluster, it no longer ends in favour of a twin. */
        if (replica_members(daemon->replica)->count > 1)
                voter->twin_cluster = (struct id128){};

        if (is_time_to_ask(daemon, voter))
                ask_voter(daemon, voter);
}

void rescued_tick(struct rescued *rescued, struct daemon *daemon)
{
        for (size_t i = 0; i < rescued->voter_count; i++)
                watch_voter(daemon, &rescued->voters[i]);
}

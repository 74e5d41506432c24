#include "dlockd/health.h"

#include "base/phrase.h"
#include "dlockd/clients/clients.h"
#include "net/listen.h"
#include "replica/damage.h"
#include "replica/reach.h"
#include "trouble/report.h"

/* A burst of clients is over sooner. */
#define FULL_MS 10000
/* A reboot of another host, or a snapshot for this node, takes less. */
#define LASTING_MS 60000

/* Several nodes of a host can report the same. */
static const char *make_key(const struct daemon *daemon, const char *topic)
{
        return phrase("%s/%s", topic, daemon->config.name);
}

/* text: follows the name of the node. NULL: all is well. */
static void report(const struct daemon *daemon, const char *topic, uint64_t after_ms, const char *command,
                   const char *text)
{
        const struct trouble_report trouble = { .key = make_key(daemon, topic),
                                                .command = command,
                                                .after_ms = after_ms };

        if (text)
                trouble_report(trouble, "%s %s", daemon->config.name, text);
        else
                trouble_end(trouble.key);
}

/* O4. A full node also refuses the alarm of its host, so the other hosts must hear of it. */
static void check_connections(const struct daemon *daemon)
{
        const char *user, *text = NULL;
        size_t percent = connection_percent_used(daemon->connections, &user);

        if (percent >= LIMIT_NEAR_PERCENT)
                text = phrase("%s clients away, because it has too many connections%s%s",
                              percent >= 100 ? "turns" : "will soon turn", *user ? ", most of them from " : "", user);
        if (text || percent < LIMIT_WELL_PERCENT)
                report(daemon, "connections", FULL_MS, "ss -xtp", text);
}

/* A node that answers heartbeats may still get no entries, for example if the network drops large packets. A hung disk
 * and a damaged map are problems of their own. */
static void check_log(const struct daemon *daemon)
{
        static uint64_t goal; /* a committed index, which this node must apply in time */
        bool is_behind = replica_applied(daemon->replica) < goal && !daemon_is_removed(daemon) &&
                         replica_damage(daemon->replica) == DAMAGE_NONE &&
                         !progress_is_disk_hung(daemon, raft_id(replica_raft(daemon->replica)));

        if (!is_behind)
                goal = replica_heard_commit(daemon->replica);
        report(daemon, "log", LASTING_MS, "man dlock-troubleshooting",
               is_behind ? "does not catch up with its leader, so its clients get no lock: check the MTU of its network"
                         : NULL);
}

/* Any voter may lead next. The voters tell of their own links (replica/reach.h), but not of those to learners. */
static void check_links(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *members = raft_configuration(raft);
        bool learns = raft_has_quorum(raft) && !raft_configuration_votes(members, raft_id(raft));
        const char *text = NULL;

        for (const struct raft_member *member = members->members; learns && member < members->members + members->count;
             member++)
                if (member->standing == RAFT_VOTER && !raft_is_linked(raft, member->id) &&
                    reach_absent_ms(daemon->replica, member->id) == 0)
                        text = phrase(
                                "does not reach the voter %s, and would get no lock under that leader: check the firewalls",
                                member->name);
        report(daemon, "links", LASTING_MS, "dlockctl members", text);
}

/* A socket unit listens even on an address that the host does not have. The node then has only the links that it
 * dials itself. */
static void check_address(const struct daemon *daemon)
{
        const struct address *peers = &daemon->config.peers;
        bool is_lost = !daemon->config.has_advertise && listen_lacks_address(peers);

        report(daemon, "address", LASTING_MS, "dlockctl status",
               is_lost ? phrase("cannot be reached at %s, because the host does not have that address", peers->host)
                       : NULL);
}

void health_check(const struct daemon *daemon)
{
        PHRASE_SCOPE;

        check_connections(daemon);
        check_log(daemon);
        check_links(daemon);
        check_address(daemon);
}

/* health.c - the checks with which a node finds its own faults. Each check begins or ends one report. See health.h. */
#include "dlockd/health.h"

#include <string.h>

#include "base/text.h"
#include "dlockd/clients/clients.h"
#include "format/principal.h"
#include "net/listen.h"
#include "replica/damage.h"
#include "trouble/report.h"

/* Too many connections are reported after this time, so that a short burst of clients causes no report. */
#define FULL_MS 10000
/* The other faults are reported after this time. They also appear briefly while the network starts, or while this
 * node receives a snapshot. */
#define LASTING_MS 60000

#define TEXT_BYTES sizeof(((struct trouble *)NULL)->text)

/* Reports a trouble, or ends it if the parameter "text" is empty. The trouble is listed when it has lasted for
 * after_ms. "command" is what a person should run to learn more.
 *
 * "topic" names the check. A host can have several nodes, so the trouble's key also has the node's name, as in
 * "log/follower-1". */
static void report(const struct daemon *daemon, const char *topic, uint64_t after_ms, const char *command,
                   const char *text)
{
        char key[LIMIT_NODE_NAME_BYTES + 16] = "";

        (void)text_add(key, sizeof(key), "%s/%s", topic, daemon->config.name);
        if (*text)
                trouble_report((struct trouble_report){ .key = key, .command = command, .after_ms = after_ms }, "%s %s",
                               daemon->config.name, text);
        else
                trouble_end(key);
}

/* Reports a node that is near its limit of connections. The report begins at 90%, and ends only below 80%
 * (SAFETY.md O4).
 *
 * A full node also refuses "dlockctl alarm" on its own host, so that alarm cannot see the report. But troubles are sent
 * to all members, so the alarms on other hosts see it. */
static void check_connections(const struct daemon *daemon)
{
        char text[TEXT_BYTES] = "";
        const char *user;
        size_t percent = connection_percent_used(daemon->connections, &user);

        if (percent >= LIMIT_NEAR_PERCENT)
                (void)text_add(text, sizeof(text), "%s clients away, because it has too many connections%s%.*s",
                               percent >= 100 ? "turns" : "will soon turn", *user ? ", most of them from " : "",
                               (int)principal_user_size(user), user);
        /* From 80% to just below 90%, report() is not called. So the trouble neither begins nor ends there. */
        if (*text || percent < LIMIT_WELL_PERCENT)
                report(daemon, "connections", FULL_MS, "ss -xtp", text);
}

/* Reports a node that does not catch up. A node can answer heartbeats and still get no entries, for example if the
 * network drops large packets. A hung disk and a damaged table are left out here, because they have their own
 * reports. */
static void check_log(const struct daemon *daemon)
{
        /* "goal" stays fixed until this node has applied it, and then moves to the newest commit. So a busy node that
         * always lags a little keeps reaching its goal, and is not reported. */
        static uint64_t goal; /* a committed index, which this node must apply in time */
        bool is_behind = replica_applied(daemon->replica) < goal && !daemon_is_removed(daemon) &&
                         replica_damage(daemon->replica) == DAMAGE_NONE &&
                         !progress_is_disk_hung(daemon, raft_id(replica_raft(daemon->replica)));
        const char *leader = peer_hub_host(daemon->hub, daemon->likely_leader);
        char command[TROUBLE_COMMAND_BYTES] = "";

        /* The advised ping tests whether packets of 1500 bytes, the usual MTU, get through. Its headers take 48 bytes
         * with IPv6, and 28 bytes with IPv4. The rest is the size after -s. */
        (void)text_add(command, sizeof(command), "ping -c 3 -M do -s %d %s", strchr(leader, ':') ? 1452 : 1472, leader);
        if (!is_behind)
                goal = replica_heard_commit(daemon->replica);
        report(daemon, "log", LASTING_MS, *leader ? command : "dlockctl members",
               is_behind ? "does not catch up with its leader, so its clients get no lock: check the MTU of its network"
                         : "");
}

/* Reports a node that listens on an address that its host does not have. systemd binds the socket to such an address
 * without an error. No other node can then reach this one, so this node has only the links that it dials itself.
 *
 * A node with the setting "advertise" is not checked. The other nodes dial its advertised address, and not the address
 * in config.peers. */
static void check_address(const struct daemon *daemon)
{
        const struct address *peers = &daemon->config.peers;
        char text[TEXT_BYTES] = "";

        if (!daemon->config.has_advertise && listen_lacks_address(peers))
                (void)text_add(text, sizeof(text),
                               "cannot be reached at %s, because the host does not have that address", peers->host);
        report(daemon, "address", LASTING_MS, "dlockctl status", text);
}

void health_check(const struct daemon *daemon)
{
        check_connections(daemon);
        check_log(daemon);
        check_address(daemon);
}

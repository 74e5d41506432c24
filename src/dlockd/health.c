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

#define KEY_BYTES (LIMIT_NODE_NAME_BYTES + 16)
#define TEXT_BYTES sizeof(((struct trouble *)NULL)->text)

/* A host can have several nodes, so the key of a trouble has the node's name, as in "log/follower-1". */
static const char *make_key(const struct daemon *daemon, const char *topic, char key[KEY_BYTES])
{
        key[0] = '\0';
        return text_add(key, KEY_BYTES, "%s/%s", topic, daemon->config.name);
}

/* The trouble is listed when it has lasted for after_ms. "command" is what a person should run to learn more. */
static void report_fault(const struct daemon *daemon, const char *topic, uint64_t after_ms, const char *command,
                         const char *text)
{
        char key[KEY_BYTES];
        const struct trouble_report report = {
                .key = make_key(daemon, topic, key),
                .command = command,
                .after_ms = after_ms,
        };

        trouble_report(report, "%s %s", daemon->config.name, text);
}

static void end_fault(const struct daemon *daemon, const char *topic)
{
        char key[KEY_BYTES];

        trouble_end(make_key(daemon, topic, key));
}

/* Reports a node that is near its limit of connections. The report begins at 90%, and ends only below 80%
 * (ADD-ONS.md O4).
 *
 * A full node also refuses "dlockctl alarm" on its own host, so that alarm cannot see the report. But troubles are sent
 * to all members, so the alarms on other hosts see it. */
static void check_connections(const struct daemon *daemon)
{
        char text[TEXT_BYTES] = "";
        const char *user;
        size_t percent = connection_percent_used(daemon->connections, &user);

        if (percent >= LIMIT_NEAR_PERCENT) {
                char key[KEY_BYTES];
                const bool is_full = percent >= 100;
                const struct trouble_report report = {
                        .key = make_key(daemon, "connections", key),
                        .command = "ss -xtp",
                        .kind = is_full ? TROUBLE_KIND_FULL : TROUBLE_KIND_NEARLY_FULL,
                        .after_ms = FULL_MS,
                };

                (void)text_add(text, sizeof(text), "%s clients away, because it has too many connections",
                               is_full ? "turns" : "will soon turn");
                if (user[0] != '\0')
                        (void)text_add(text, sizeof(text), ", most of them from %.*s", (int)principal_user_size(user),
                                       user);
                trouble_report(report, "%s %s", daemon->config.name, text);
        } else if (percent < LIMIT_WELL_PERCENT) {
                end_fault(daemon, "connections");
        }
}

static bool is_behind(const struct daemon *daemon, uint64_t goal_index)
{
        if (replica_applied(daemon->replica) >= goal_index || daemon_is_removed(daemon))
                return false;
        /* A damaged table and a hung disk have their own reports. */
        if (replica_damage(daemon->replica) != DAMAGE_NONE)
                return false;
        return !progress_is_disk_hung(daemon, raft_id(replica_raft(daemon->replica)));
}

/* Returns a ping that tests whether packets of 1500 bytes, the usual MTU, reach the leader. */
static const char *advise_ping(const struct daemon *daemon, char buffer[TROUBLE_COMMAND_BYTES])
{
        const char *leader = peer_hub_host(daemon->hub, daemon->likely_leader);
        const bool is_ipv6 = strchr(leader, ':') != NULL;
        const int header_bytes = is_ipv6 ? 48 : 28;

        if (leader[0] == '\0')
                return "dlockctl members"; /* the leader's address is not known */
        buffer[0] = '\0';
        return text_add(buffer, TROUBLE_COMMAND_BYTES, "ping -c 3 -M do -s %d %s", 1500 - header_bytes, leader);
}

/* Reports a node that does not catch up. A node can answer heartbeats and still get no entries, for example if the
 * network drops large packets. */
static void check_log(struct health *health, const struct daemon *daemon)
{
        char command[TROUBLE_COMMAND_BYTES];

        if (!is_behind(daemon, health->goal_index)) {
                health->goal_index = replica_heard_commit(daemon->replica);
                end_fault(daemon, "log");
        } else if (progress_is_snapshot_arriving(daemon)) {
                report_fault(daemon, "log", LASTING_MS, "dlockctl members",
                             "is still receiving a snapshot from its leader, so its clients get no lock yet");
        } else {
                report_fault(daemon, "log", LASTING_MS, advise_ping(daemon, command),
                             "does not catch up with its leader, so its clients get no lock: "
                             "check the MTU of its network");
        }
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

        if (daemon->config.has_advertise || !listen_lacks_address(peers)) {
                end_fault(daemon, "address");
                return;
        }
        (void)text_add(text, sizeof(text), "cannot be reached at %s, because the host does not have that address",
                       peers->host);
        report_fault(daemon, "address", LASTING_MS, "dlockctl status", text);
}

void health_check(struct health *health, const struct daemon *daemon)
{
        check_connections(daemon);
        check_log(health, daemon);
        check_address(daemon);
}

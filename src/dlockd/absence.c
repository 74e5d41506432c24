/* absence.c - every two seconds, checks which members are absent, and remembers since when. See absence.h. */
#include "dlockd/absence.h"

#include "dlockd/gossip.h"
#include "replica/reach.h"

#define LOOK_MS 2000
/* After this time without a leader, this node assumes that it is cut off. An election takes less time. */
#define CUT_OFF_MS 30000
/* A learner counts as silent after this many election timeouts without an answer. replica/reach.c has its own
 * SILENT_TIMEOUTS for voters, with the same value. A working learner never reaches the limit, because it answers at
 * least twice in each timeout, even when it is idle (C7). */
#define SILENT_TIMEOUTS 10

bool absence_is_silent(const struct daemon *daemon, uint64_t node)
{
        return !raft_configuration_votes(replica_members(daemon->replica), node) &&
               raft_silent_ms(replica_raft(daemon->replica), node) >= SILENT_TIMEOUTS * daemon->config.timeout_ms;
}

/* A learner can serve its clients only if it has a link to the leader (O14). The leader lists its links in its gossip
 * (gossip.h), and a member counts as present if it is in that list. All nodes get the same list, so they agree on who
 * is absent.
 *
 * The list is not used if this node has no gossip from a leader, or if the member is the leader or this node itself.
 * Then the member must be connected (daemon_is_connected) and not silent. */
static bool is_present(const struct daemon *daemon, uint64_t node)
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct gossip leader = { .news = { peer_hub_gossip(daemon->hub, raft_leader(raft)) }, .count = 1 };

        if (leader.news[0] && node != raft_id(raft) && node != raft_leader(raft))
                return gossip_is_linked(&leader, node);
        return daemon_is_connected(daemon, node) && !absence_is_silent(daemon, node);
}

/* Returns the time at which this node first found the member absent. Returns the current time if the last check did not
 * find it absent. */
static uint64_t find_since(const struct daemon *daemon, uint64_t node)
{
        for (size_t i = 0; i < daemon->absences.count; i++)
                if (daemon->absences.all[i].node == node)
                        return daemon->absences.all[i].since_ms;
        return daemon->now;
}

static void look_at_members(struct daemon *daemon)
{
        const struct raft_configuration *members = replica_members(daemon->replica);
        struct absences found = { .next_look_ms = daemon->now + LOOK_MS };

        /* A node that has had no leader for a long time may itself be cut off. So it records no absences. */
        for (size_t i = 0; i < members->count && daemon->now - daemon->led_at < CUT_OFF_MS; i++) {
                if (is_present(daemon, members->members[i].id))
                        continue;
                found.all[found.count].node = members->members[i].id;
                found.all[found.count++].since_ms = find_since(daemon, members->members[i].id);
        }
        /* When a learner falls silent, the leader must send new gossip without that learner. But the link stays open,
         * so no event triggers this. members.c keeps checking the members and sending gossip until the time calm_at, so
         * move that time into the future. */
        if (found.count != daemon->absences.count)
                daemon->calm_at = MAX(daemon->calm_at, daemon->now + LOOK_MS);
        daemon->absences = found;
}

void absence_tick(struct daemon *daemon)
{
        if (daemon->now >= daemon->absences.next_look_ms)
                look_at_members(daemon);
}

uint64_t absence_ms(const struct daemon *daemon, uint64_t node)
{
        if (raft_configuration_votes(replica_members(daemon->replica), node))
                return reach_absent_ms(daemon->replica, node);
        /* If the last check did not find the member absent, the difference is 0. But a result of 0 means that the
         * member is present, so an absent member gets at least 1. */
        return is_present(daemon, node) ? 0 : MAX(daemon->now - find_since(daemon, node), UINT64_C(1));
}

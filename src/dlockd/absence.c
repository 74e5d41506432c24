/* absence.c - every two seconds, checks which members are absent, and remembers since when. See absence.h. */
#include "dlockd/absence.h"

#include "dlockd/gossip.h"
#include "replica/reach.h"

#define LOOK_MS 2000
/* After this time without a leader, this node assumes that it is cut off. An election takes less time. */
#define CUT_OFF_MS 30000

bool absence_is_silent(const struct daemon *daemon, uint64_t node)
{
        return !raft_configuration_votes(replica_members(daemon->replica), node) &&
               raft_silent_ms(replica_raft(daemon->replica), node) >= REACH_SILENT_TIMEOUTS * daemon->config.timeout_ms;
}

/* A learner can serve its clients only if it has a link to the leader (ADD-ONS.md O14). The leader's gossip (gossip.h)
 * lists the members that are linked to the leader and not silent. A member counts as present if it is in that list. All
 * nodes get the same list, so they agree on who is absent.
 *
 * In three cases, this node judges by daemon_is_connected and absence_is_silent instead:
 * - It has no gossip from a leader, for example because it is the leader.
 * - The member is the leader, which does not list itself.
 * - The member is this node, which is always present. */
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

void absence_tick(struct daemon *daemon)
{
        const struct raft_configuration *members = replica_members(daemon->replica);
        struct absences found = { .next_look_at_ms = daemon->now + LOOK_MS };
        bool may_be_cut_off = daemon->now - daemon->led_at >= CUT_OFF_MS;

        if (daemon->now < daemon->absences.next_look_at_ms)
                return;

        /* If this node has had no leader for a long time, it may be the one that is cut off, while the others are fine.
         * The loop is then skipped, so that no member is recorded as absent. */
        for (size_t i = 0; !may_be_cut_off && i < members->count; i++) {
                if (is_present(daemon, members->members[i].id))
                        continue;
                found.all[found.count].node = members->members[i].id;
                found.all[found.count++].since_ms = find_since(daemon, members->members[i].id);
        }
        /* When a learner falls silent, the leader must send new gossip without that learner. members.c sends the
         * gossip, but pauses from the time calm_at on, until it sees a change. It would see none here, because the link
         * to the learner stays open. So move calm_at into the future. */
        if (found.count != daemon->absences.count)
                daemon->calm_at = MAX(daemon->calm_at, daemon->now + LOOK_MS);
        daemon->absences = found;
}

uint64_t absence_ms(const struct daemon *daemon, uint64_t node)
{
        if (raft_configuration_votes(replica_members(daemon->replica), node))
                return reach_absent_ms(daemon->replica, node);
        /* The member may have gone since the last check. find_since then returns the current time, and the difference
         * is 0. But 0 would tell the caller that the member is present, so return at least 1. */
        return is_present(daemon, node) ? 0 : MAX(daemon->now - find_since(daemon, node), UINT64_C(1));
}

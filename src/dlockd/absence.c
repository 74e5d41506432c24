#include "dlockd/absence.h"

#include "dlockd/daemon.h"
#include "replica/reach.h"

#define LOOK_MS 2000
/* An election takes less. */
#define CUT_OFF_MS 30000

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

        /* A node that has had no leader for long may be the one that is cut off. */
        for (size_t i = 0; i < members->count && daemon->now - daemon->led_at < CUT_OFF_MS; i++) {
                if (daemon_is_connected(daemon, members->members[i].id))
                        continue;
                found.all[found.count].node = members->members[i].id;
                found.all[found.count++].since_ms = find_since(daemon, members->members[i].id);
        }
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
        return daemon_is_connected(daemon, node) ? 0 : daemon->now - find_since(daemon, node);
}

/* journal_snapshots.c - the log lines about snapshots. See journal_snapshots.h. */
#include "dlockd/journal_snapshots.h"

#include <inttypes.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "dlockd/daemon.h"

static bool has_receiver(const struct journal_snapshots *logged, uint64_t node)
{
        for (size_t i = 0; i < logged->receiver_count; i++)
                if (logged->receivers[i] == node)
                        return true;
        return false;
}

void journal_snapshots_log_sending(struct daemon *daemon, const struct raft_message *chunk)
{
        struct journal_snapshots *logged = &daemon->logged_snapshots;

        /* The list can only fill up if members come and go while the snapshot stays the same. */
        if (chunk->index != logged->sent_index || logged->receiver_count == ARRAY_SIZE(logged->receivers)) {
                logged->sent_index = chunk->index;
                logged->receiver_count = 0;
        }
        if (has_receiver(logged, chunk->node))
                return;
        logged->receivers[logged->receiver_count++] = chunk->node;
        diag_info("sending a snapshot of the map at entry %" PRIu64 " to %s", chunk->index,
                  daemon_node_name(daemon, chunk->node));
}

void journal_snapshots_log_receiving(const struct daemon *daemon)
{
        diag_info("receiving a snapshot of the leader's map; until it is installed, this node stays at entry %" PRIu64,
                  replica_applied(daemon->replica));
}

void journal_snapshots_log_installed(struct daemon *daemon)
{
        const uint64_t index = raft_installed(replica_raft(daemon->replica));

        if (index == daemon->logged_snapshots.installed_index)
                return;
        daemon->logged_snapshots.installed_index = index;
        diag_info("installed a snapshot of the map at entry %" PRIu64, index);
}

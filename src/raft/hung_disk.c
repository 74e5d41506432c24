/* hung_disk.c - decides when a leader whose disk hangs hands over (SAFETY.md C10).
 *
 * The followers can be a majority without the leader's disk. So such a leader goes on, and sends the entries that its
 * disk lacks from memory. That has two limits:
 *
 * - It keeps only LIMIT_UNWRITTEN such entries, and then appends no more.
 * - A member that is far behind needs older entries or a snapshot, which only the disk has. */
#include "raft/internal.h"

/* For so many election timeouts a leader waits for a write. It is less patient while all clients wait too. */
#define TIMEOUTS_FOR_CLIENTS 1
#define TIMEOUTS_FOR_MEMBER 5

bool raft_disk_is_far_behind(const struct raft *raft)
{
        return raft->commit >= raft->durable + LIMIT_UNWRITTEN;
}

static bool has_write_lasted(const struct raft *raft, unsigned timeouts)
{
        return raft->pending_count > 0 &&
               raft->now - raft->pending[0].begun_ms >= timeouts * raft->settings.election_timeout_ms;
}

static bool needs_disk(const struct progress *progress)
{
        return progress->link_up && (progress->state == PROGRESS_FETCH || progress->state == PROGRESS_SNAPSHOT);
}

static bool does_member_need_disk(const struct raft *raft)
{
        for (size_t i = 0; i < raft->progress_count; i++)
                if (needs_disk(raft->progress[i]))
                        return true;
        return false;
}

/* This node cannot store a vote, so the others must be a majority by themselves. If they are not, for example because
 * their disks hang too, a transfer would leave no leader. This one at least renews leases, until it has reached
 * LIMIT_UNWRITTEN. */
static bool can_others_elect(const struct raft *raft)
{
        size_t count = 0;

        for (size_t i = 0; i < raft->progress_count; i++) {
                const struct progress *progress = raft->progress[i];
                const bool is_heard = raft->now - progress->contact_ms < raft->settings.election_timeout_ms;
                const bool has_written_more = progress->link_up && progress->match > raft->durable;

                if (progress->votes && is_heard && (has_written_more || needs_disk(progress)))
                        count++;
        }
        return count > raft_configuration_voters(raft_configuration(raft)) / 2;
}

bool raft_disk_holds_up_others(const struct raft *raft)
{
        const bool stops_clients = has_write_lasted(raft, TIMEOUTS_FOR_CLIENTS) && raft_disk_is_far_behind(raft);
        const bool strands_member = has_write_lasted(raft, TIMEOUTS_FOR_MEMBER) && does_member_need_disk(raft);

        return (stops_clients || strands_member) && can_others_elect(raft);
}

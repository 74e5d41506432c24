/* repair.c - the leader repairs a damaged member by sending it a snapshot. repair.h explains the state of that member.
 *
 * The snapshot must be newer than the member's table. So the leader sets repair_index to the index after the last entry
 * that the member has applied. If the leader's log has no entry at repair_index yet, the leader appends an empty one.
 * The leader starts to send when its own base snapshot has reached repair_index. */
#include "raft/repair.h"

#include "raft/internal.h"

void raft_mark_damaged(struct raft *raft)
{
        raft->is_damaged = true;
        /* If the leader is just handing leadership over to this node, forget that request. */
        raft->asked_to_lead = 0;
}

/* True if the leader may start a repair of this member now. It may not if a repair of the member is under way
 * (repair_index is set), or if the leader cannot append entries.
 *
 * A repair is expensive: it can cost an entry and a copy of the table. And if another member is just receiving an older
 * snapshot, that transfer has to start again. A guest is not trusted, and could report damage all the time. So a guest
 * is repaired at most once a minute, and only while no trusted member needs a snapshot (SAFETY.md K14). */
static bool may_repair(const struct raft *raft, const struct progress *progress)
{
        if (progress->repair_index != 0 || !raft_may_propose(raft))
                return false;
        if (!raft_configuration_find(raft_configuration(raft), progress->node)->guest)
                return true;
        /* raft_wants_log_from returns UINT64_MAX if no trusted member is getting a snapshot. */
        return raft->now >= progress->next_repair_ms && raft_wants_log_from(raft) == UINT64_MAX;
}

void raft_repair_member(struct raft *raft, uint64_t node, uint64_t applied)
{
        struct progress *progress = raft_progress_of(raft, node);

        if (!progress || applied > raft->log.last)
                return;
        /* Until this time, the leader does not make the member a voter, and does not hand leadership to it. */
        progress->damaged_until_ms = raft->now + raft->settings.election_timeout_ms;
        if (!may_repair(raft, progress))
                return;
        progress->repair_index = applied + 1;
        progress->next_repair_ms = raft->now + LIMIT_GUEST_REPAIR_MS;
        if (raft->log.last < progress->repair_index)
                (void)raft_propose(raft, RAFT_ENTRY_NOOP, NULL, 0);
}

/* Switches the member to a snapshot as soon as the leader's base snapshot has reached repair_index. Until then the
 * member keeps getting entries, because the leader may need its acknowledgements to commit them. */
void raft_repair_flush(struct raft *raft, struct progress *progress)
{
        if (progress->repair_index == 0 || raft->base_index < progress->repair_index ||
            progress->state == PROGRESS_SNAPSHOT)
                return;
        /* This call only serves to forget the entries that are on their way to the member. The state that it sets is
         * replaced in the next line. */
        raft_progress_probe(progress, progress->next);
        progress->state = PROGRESS_SNAPSHOT;
        progress->snapshot = 0;
}

/* clock.c - counts the age of the cluster, and corrects it by the leader. born_row.c stores the birth. */
#include "replica/clock.h"

#include "base/cleanup.h"
#include "replica/internal.h"

/* After a restart of all nodes, cluster time continues from the last entry, and the time since that entry is lost. To
 * lose little, an idle leader appends an empty entry after IDLE_ENTRY_MS. A restored or recovered cluster first waits
 * for old leases to expire. During that wait the leader appends an empty entry after only QUIET_ENTRY_MS, so that a
 * restart does not make the wait begin again. */
#define IDLE_ENTRY_MS (10 * 60 * 1000)
#define QUIET_ENTRY_MS 10000

void replica_keep_time(struct replica *replica)
{
        const uint64_t cluster_ms = replica_cluster_ms(replica);
        const bool waits_for_old_leases = cluster_ms < lock_table_quiet_until(replica->table);
        const uint64_t interval_ms = waits_for_old_leases ? QUIET_ENTRY_MS : IDLE_ENTRY_MS;
        const bool is_idle_leader = replica_may_decide(replica) && replica->applied == raft_last(replica->raft);

        if (is_idle_leader && cluster_ms - replica->applied_cluster_ms >= interval_ms)
                (void)raft_propose(replica->raft, RAFT_ENTRY_NOOP, NULL, 0);
}

/* --- the age --- */

/* True if the age according to the leader can be trusted. The first entry of a term adds the time without a leader, so
 * this node must have applied an entry of the current term. Its table must not be damaged either, because
 * age_by_leader_ms computes the age from the table. */
static bool leader_is_settled(const struct replica *replica)
{
        return raft_leader(replica->raft) != 0 && replica->applied_term == raft_term(replica->raft) &&
               replica->damage == DAMAGE_NONE;
}

static uint64_t age_by_leader_ms(const struct replica *replica)
{
        return lock_table_age_ms(replica->table, raft_cluster_ms(replica->raft));
}

/* Chooses between this node's own count and the leader's value. */
static uint64_t corrected_age_ms(const struct replica *replica, uint64_t own_ms)
{
        const uint64_t of_leader_ms = age_by_leader_ms(replica);

        if (!leader_is_settled(replica))
                return own_ms;
        /* On a follower, the leader's value stands still between two messages. */
        if (of_leader_ms == replica->age.of_leader_ms)
                return own_ms;
        /* Just after this host was suspended, the leader's value may be from before that. */
        if (replica->now < replica->age.doubt_until_ms)
                return MAX(own_ms, of_leader_ms);
        return of_leader_ms;
}

void age_set_birth(struct age *age, uint64_t born_ms)
{
        age->born_ms = born_ms;
}

bool age_has_counted(const struct age *age)
{
        return age->counted_at_ms != 0;
}

static uint64_t count_on_ms(const struct age *age, uint64_t now_ms, uint64_t wall)
{
        if (age_has_counted(age))
                return age->ms + (now_ms - age->counted_at_ms);
        /* This node has just started. Only the wall clock knows how long it was off. */
        if (age->born_ms != 0 && wall > age->born_ms)
                return wall - age->born_ms;
        return age->ms;
}

/* Advances the age, and recomputes the birth. "wall" is the wall-clock time. */
void replica_count_age(struct replica *replica, uint64_t wall)
{
        struct age *age = &replica->age;

        age->ms = corrected_age_ms(replica, count_on_ms(age, replica->now, wall));
        age->counted_at_ms = replica->now;
        if (leader_is_settled(replica))
                age->of_leader_ms = age_by_leader_ms(replica);
        age->born_ms = wall > age->ms ? wall - age->ms : 0;
        raft_set_age(replica->raft, age->ms);
}

/* Call this after the host was suspended. The monotonic clock stood still in that time, so the time is added to the age
 * here. If this node leads, it steps down, because only an election can bring the higher age into the log. */
void replica_count_suspend(struct replica *replica, uint64_t suspended_ms)
{
        replica->age.ms += suspended_ms;
        replica->age.doubt_until_ms = replica->now + replica->settings.raft.election_timeout_ms;
        raft_resign(replica->raft, suspended_ms);
}

uint64_t replica_age_ms(const struct replica *replica)
{
        /* This node's own count can be too low, as after a restart with a wall clock that is behind. The age that
         * follows from the table and the cluster time is a lower bound. Unlike raft_cluster_ms,
         * replica_cluster_ms is never behind the last applied entry. */
        return MAX(corrected_age_ms(replica, replica->age.ms),
                   lock_table_age_ms(replica->table, replica_cluster_ms(replica)));
}

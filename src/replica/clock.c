/* clock.c - keeps the age of the cluster, also while it has no leader or all its nodes are off (T8).
 *
 * Cluster time, the clock in the log, stands still while there is no leader. That is safe for leases, but a daily job
 * must be due after a day, even if the cluster was off all night. So periods are measured in the age, which is cluster
 * time plus all time without a leader.
 *
 * While a node hears a leader, it takes the age from that leader. Otherwise it counts on with its own monotonic clock.
 * That clock does not help across a restart. So the node also stores the "birth" of the cluster, which is the
 * wall-clock time at which the age was 0. After a restart, the node computes the age from the birth and its wall clock.
 *
 * In an election, each vote carries the voter's age, and the new leader takes the median, or the lower of two. So with
 * two or more voters, one clock that is ahead ends no period early. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "replica/internal.h"

/* After a restart of all nodes, cluster time continues from the last entry, and the time since that entry is lost. To
 * lose little, an idle leader appends an empty entry after IDLE_ENTRY_MS. A restored or recovered cluster first waits
 * for old leases to expire. During that wait the leader appends an empty entry after only QUIET_ENTRY_MS, so that a
 * restart does not make the wait begin again. */
#define IDLE_ENTRY_MS (10 * 60 * 1000)
#define QUIET_ENTRY_MS 10000

/* A node stores the birth of the cluster, by its own wall clock, in the row with this key in the database table
 * "promise". The row's label is the id of the node. A snapshot contains the sender's row. The receiver sees another
 * node's id in the label, and ignores that row. */
#define BORN_KEY "born"
#define BORN_BODY "\1" /* only a format byte; the time is in the row's number */
/* The row is written again if the birth has moved by this much, which happens when somebody sets the wall clock. */
#define BORN_DIFFERS_MS 1000

/* On an idle leader, appends an empty entry from time to time, so that the log records the cluster time. */
void replica_keep_time(struct replica *replica)
{
        uint64_t now = replica_cluster_ms(replica);
        uint64_t interval_ms = now < lock_table_quiet_until(replica->table) ? QUIET_ENTRY_MS : IDLE_ENTRY_MS;

        if (replica_may_decide(replica) && replica->applied == raft_last(replica->raft) &&
            now - replica->applied_cluster_ms >= interval_ms)
                (void)raft_propose(replica->raft, RAFT_ENTRY_NOOP, NULL, 0);
}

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

/* Returns the best estimate of the age. On a follower, the leader's value stands still between two messages. So that
 * value is used only if it differs from age->told_ms, where replica_count_age has saved the previous one. Otherwise the
 * result is this node's own count, age->ms.
 *
 * Just after this host was suspended, the leader's value may be from before the suspension. So until age->wary_until,
 * the leader's value is used only if it is higher than this node's own count. */
static uint64_t corrected_age_ms(const struct replica *replica)
{
        const struct age *age = &replica->age;
        uint64_t of_leader = age_by_leader_ms(replica);

        if (!leader_is_settled(replica) || of_leader == age->told_ms)
                return age->ms;
        return replica->now < age->wary_until ? MAX(age->ms, of_leader) : of_leader;
}

/* Advances this node's own count of the age, and recomputes the birth. "wall" is the wall-clock time.
 *
 * Normally the count grows by the monotonic time since the previous call, which was at age->at_ms. In the first call
 * after a start, age->at_ms is 0, and the count is computed from the stored birth instead. */
void replica_count_age(struct replica *replica, uint64_t wall)
{
        struct age *age = &replica->age;

        if (age->at_ms != 0)
                age->ms += replica->now - age->at_ms;
        else if (age->born_ms != 0 && wall > age->born_ms)
                age->ms = wall - age->born_ms;
        age->at_ms = replica->now;
        age->ms = corrected_age_ms(replica);
        if (leader_is_settled(replica))
                age->told_ms = age_by_leader_ms(replica);
        age->born_ms = wall > age->ms ? wall - age->ms : 0;
        raft_set_age(replica->raft, age->ms);
}

/* Call this after the host was suspended. The monotonic clock stood still in that time, so the time is added to the age
 * here. If this node leads, it steps down, because only an election can bring the higher age into the log. */
void replica_count_suspend(struct replica *replica, uint64_t suspended_ms)
{
        replica->age.ms += suspended_ms;
        replica->age.wary_until = replica->now + replica->settings.raft.election_timeout_ms;
        raft_resign(replica->raft);
}

uint64_t replica_age_ms(const struct replica *replica)
{
        /* This node's own count can be too low, as after a restart with a wall clock that is behind. The age that
         * follows from the table and the cluster time is a lower bound. Unlike raft_cluster_ms,
         * replica_cluster_ms is never behind the last applied entry. */
        return MAX(corrected_age_ms(replica), lock_table_age_ms(replica->table, replica_cluster_ms(replica)));
}

/* True if this is the row with the birth of the cluster. */
bool replica_is_born(const struct raft_record *record)
{
        return record->table == RAFT_TABLE_PROMISE && strcmp(record->key, BORN_KEY) == 0;
}

void replica_load_born(struct replica *replica, const struct raft_record *record)
{
        (void)snprintf(replica->age.node, sizeof(replica->age.node), "%" PRIu64, raft_id(replica->raft));
        if (strcmp(record->label, replica->age.node) == 0)
                replica->age.born_ms = replica->age.written_ms = record->number;
}

/* Makes the row with the birth, for the next base snapshot. Returns false if no row needs to be written. */
bool replica_write_born(struct replica *replica, struct raft_record *ret_record)
{
        struct age *age = &replica->age;
        uint64_t moved_ms = MAX(age->born_ms, age->written_ms) - MIN(age->born_ms, age->written_ms);

        if (age->at_ms == 0 || moved_ms < BORN_DIFFERS_MS ||
            raft_configuration_at(replica->raft, replica->applied)->level < LEVEL_AGE)
                return false;
        age->written_ms = age->born_ms;
        (void)snprintf(age->node, sizeof(age->node), "%" PRIu64, raft_id(replica->raft));
        *ret_record = (struct raft_record){ .table = RAFT_TABLE_PROMISE,
                                            .key = BORN_KEY,
                                            .label = age->node,
                                            .number = age->born_ms,
                                            .body = (const uint8_t *)BORN_BODY,
                                            .body_size = 1 };
        /* The sum of the base snapshot covers this row too (damage.h). */
        replica->stored.born_hash = base_hash_row(ret_record);
        return true;
}

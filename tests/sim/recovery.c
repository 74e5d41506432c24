/* recovery.c - whatever a disk holds at any moment can become a new cluster.
 *
 * It follows dlockd/rescue.c. The new node runs beside the old cluster, without clients, until all sessions have ended.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "lock/roll_call.h"
#include "rare.h"

#define RAISE (UINT64_C(1) << 40)
/* All leases of a run that need renewals end within this time. */
#define RUN_MS 60000

static struct replica *load(struct sim *sim, const struct disk *disk)
{
        const struct replica_settings settings = { .raft = { .election_timeout_ms = TIMEOUT_MS,
                                                             .heartbeat_ms = HEARTBEAT_MS,
                                                             .campaigns = true,
                                                             .max_voters = 1,
                                                             .level = RAFT_FEATURE_LEVEL } };
        const struct raft_start start = {
                .id = disk->node, .hard = disk->hard, .base = disk->state.base, .log_first = disk->state.base.index + 1
        };
        struct replica *replica = replica_new(&settings, &start);

        if (!disk_fill(disk, replica) || replica_damage(replica) != DAMAGE_NONE)
                sim_fail(sim, "U1: a recovery cannot load the base snapshot at %" PRIu64, disk->state.base.index);
        return replica;
}

static void write_base(struct disk *disk, const struct replica_effects *effects)
{
        for (size_t i = 0; i < effects->record_count; i++)
                (void)disk_put_row(&disk->state, &effects->records[i]);
        disk_set_base(&disk->state, effects->base);
}

static void write_anew(struct disk *disk, struct replica *replica)
{
        _cleanup_free_ struct raft_configuration *configuration = raft_configuration_copy(NULL, 1);
        struct raft_base base = *replica_effects(replica)->base;
        struct bytes body = { 0 };
        struct raft_record sum;

        write_base(disk, replica_effects(replica));
        for (size_t i = disk->state.count; i-- > 0;)
                if (disk->state.records[i].table == RAFT_TABLE_ADDRESS)
                        (void)rows_lose(disk, RAFT_TABLE_ADDRESS, disk->state.records[i].key);
        configuration->level = raft_configuration(replica_raft(replica))->level;
        configuration->members[configuration->count++] = (struct raft_member){
                .id = 1, .incarnation = disk->incarnation, .standing = RAFT_VOTER, .name = "new"
        };
        raft_configuration_put(&body, configuration);
        base.index = base.configuration_index = base.index + RAISE;
        base.configuration = body.data;
        base.configuration_size = body.size;
        if (replica_sum_anew(replica, &base, &sum))
                (void)disk_put_row(&disk->state, &sum);
        disk_set_base(&disk->state, &base);
        disk->node = 1;
        bytes_done(&body);
}

static void run_alone(struct sim *sim, struct disk *disk, struct replica *replica)
{
        struct lock_session_view session = { .id = 0 };

        for (uint64_t now = 1; now < RUN_MS; now += TIMEOUT_MS / 2) {
                uint64_t persist_id;

                replica_tick(replica, now, now);
                replica_turn(replica);
                persist_id = replica_effects(replica)->raft->persist_id;
                replica_effects_clear(replica);
                raft_persisted(replica_raft(replica), persist_id);
                replica_apply(replica);
                if (replica_effects(replica)->base)
                        write_base(disk, replica_effects(replica));
                replica_effects_clear(replica);
        }
        disk->hard.term = raft_term(replica_raft(replica));
        if (!raft_has_quorum(replica_raft(replica)))
                sim_fail(sim, "a recovered node does not lead");
        while (lock_table_next_session(replica_table(replica), session.id, &session))
                if (!session.fixed)
                        sim_fail(sim, "a recovered node never ends session %" PRIu64, session.id);
}

/* Holders in the old cluster may still rely on their leases. So the new one grants nothing for the longest of them, or
 * for as long as the operator says. chosen_ms is -1 if the operator says nothing. */
static void check_quiet_time(struct sim *sim, const struct replica *replica, int64_t chosen_ms)
{
        const struct lock_table *table = replica_table(replica);
        const uint64_t begin_ms = replica_effects(replica)->base->cluster_ms;
        struct lock_session_view session = { .id = 0 };
        uint64_t needed_ms = (uint64_t)MAX(chosen_ms, INT64_C(0));

        while (chosen_ms < 0 && lock_table_next_session(table, session.id, &session))
                if (!session.fixed)
                        needed_ms = MAX(needed_ms, (uint64_t)session.ttl_ms + session.delay_ms);
        if (needed_ms > 0 && lock_table_quiet_until(table) < begin_ms + needed_ms)
                sim_fail(sim, "B8: a recovered node does not wait for %" PRIu64 " ms before it grants", needed_ms);
}

/* The old cluster may have renewed a session after the copy was made. */
static void check_no_silence(struct sim *sim, const struct lock_table *table)
{
        struct lock_session_view session = { .id = 0 };
        uint64_t since_ms;

        while (lock_table_next_session(table, session.id, &session))
                if (lock_table_find_silence(table, session.id, &since_ms))
                        sim_fail(sim, "T4: a recovered node does not give session %" PRIu64 " its whole time",
                                 session.id);
}

void recovery_try(struct sim *sim, const struct sim_node *node)
{
        struct replica *replica;
        struct disk *disk;

        if (node->disk.log_last == 0)
                return;
        sim_trace(sim, "a copy of the disk of node %u is recovered", node->number + 1);
        disk = disk_copy(&node->disk);
        replica = load(sim, disk);

        const int64_t chosen_ms = sim_chance(sim, 300) ? (int64_t)sim_random(sim, RUN_MS / 2) : -1;

        (void)replica_apply_log(replica, chosen_ms);
        check_quiet_time(sim, replica, chosen_ms);
        if (replica_applied(replica) != disk->log_last)
                sim_fail(sim, "U4: a recovery leaves out entry %" PRIu64 " of a sound log",
                         replica_applied(replica) + 1);
        write_anew(disk, replica);
        (void)replica_free(replica);
        replica = load(sim, disk);
        check_no_silence(sim, replica_table(replica));
        run_alone(sim, disk, replica);
        (void)replica_free(replica);
        (void)replica_free(load(sim, disk));
        disk_free_copy(disk);
        rare_count(PATH_RECOVERY);
}

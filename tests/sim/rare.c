#include "rare.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "raft/rollback_guard.h"
#include "replica/compare.h"

/* Longer than the time for which results are kept, and after which an idle leader appends an entry. */
#define QUIET_MS (UINT64_C(11) * 60 * 1000)

static const char *const path_names[PATHS] = {
        [PATH_LONG_END] = "sessions that one entry did not end",
        [PATH_QUIET] = "quiet times of minutes",
        [PATH_SET_BACK] = "nodes set back",
        [PATH_RECOVERY] = "recoveries",
        [PATH_REFUSED_SNAPSHOT] = "refused snapshots",
        [PATH_UNSENT_SNAPSHOT] = "damaged snapshots not sent",
        [PATH_UNREAD_LOG] = "damaged log rows not sent",
        [PATH_WRONG_ROWS] = "wrong rows noticed",
        [PATH_OUTVOTED] = "nodes outvoted",
        [PATH_DAMAGED_LEADER] = "damaged leaders",
        [PATH_REPAIR] = "repairs",
};

static uint64_t path_counts[PATHS];

void rare_count(enum rare_path path)
{
        path_counts[path]++;
}

bool rare_print_counts(void)
{
        bool has_all = true;

        for (enum rare_path path = 0; path < PATHS; path++) {
                bool is_reachable = path != PATH_LONG_END || LOCK_FREED_PER_ENTRY < SIM_LOCKS;
                bool is_missed = is_reachable && path_counts[path] == 0;

                (void)printf("%s %8" PRIu64 " %s\n", is_missed ? "MISSED:" : "sim:", path_counts[path],
                             path_names[path]);
                has_all = has_all && !is_missed;
        }
        return has_all;
}

/* --- faults --- */

void rare_begin(struct sim *sim)
{
        static const enum rare_fault kinds[] = { RARE_ROW,      RARE_ROW,      RARE_HIDDEN_ROW,
                                                 RARE_SET_BACK, RARE_TRANSFER, RARE_RECOVERY };
        bool has_clients = !sim->programs && !sim->due && !sim->fixed;

        sim->rare.victim = &sim->nodes[sim_chance(sim, 300) ? 0 : sim_random(sim, sim->node_count)];
        if (has_clients && sim_chance(sim, 4))
                sim->rare.kind = RARE_QUIET;
        else if (sim_chance(sim, 400) && !sim->rare.victim->guest)
                sim->rare.kind = kinds[sim_random(sim, ARRAY_SIZE(kinds))];
        sim->rare.keeps_members =
                sim->rare.kind == RARE_ROW || sim->rare.kind == RARE_HIDDEN_ROW || sim->rare.kind == RARE_SET_BACK;
}

static void stop_for(struct sim *sim, struct sim_node *node, uint64_t ms)
{
        if (!node->replica)
                return;
        node_crash(sim, node, CRASH_POWER);
        sim_at(sim, sim->now + ms * MS, EVENT_START, node->number, 0, node->life, NULL);
}

/* With three voters in its base snapshot, the victim is never the only voter again. */
static bool can_be_repaired(const struct disk *disk)
{
        const struct raft_base *base = &disk->state.base;
        _cleanup_free_ struct raft_configuration *configuration =
                raft_configuration_get(base->configuration_index, base->configuration, base->configuration_size);

        return base_has_sum(base) && !disk->synced && raft_configuration_voters(configuration) >= 3;
}

static void damage_row(struct sim *sim, struct sim_node *node)
{
        bool is_done;

        if (!can_be_repaired(&node->disk))
                return;
        if (sim_chance(sim, 500))
                is_done = rows_flip_bit(sim, &node->disk);
        else if (sim_chance(sim, 500))
                is_done = rows_lose_any(sim, &node->disk);
        else
                is_done = rows_revive(&node->disk);
        if (!is_done)
                return;
        sim_trace(sim, "a row of node %u is damaged", node->number + 1);
        node->disk.was_damaged = true;
        if (sim_chance(sim, 500))
                stop_for(sim, node, sim_between(sim, 1, 500));
}

/* Once in a run. The victim may pass its table on in a snapshot, and then any node may be outvoted. */
static void hide_row(struct sim *sim, struct sim_node *node)
{
        if (sim->rare.has_two_tables || !can_be_repaired(&node->disk))
                return;
        stop_for(sim, node, sim_between(sim, 1, 100));
        sim->rare.has_two_tables = rows_differ_harmlessly(&node->disk) && rows_hide_damage(&node->disk);
        if (sim->rare.has_two_tables)
                sim_trace(sim, "a row of node %u differs, and its sum hides that", node->number + 1);
}

/* P11 does not protect a forgotten vote, or forgotten members. */
static bool is_safe_copy(const struct sim *sim, const struct disk *copy, const struct disk *disk)
{
        return copy->hard.term == disk->hard.term && copy->hard.vote == disk->hard.vote && copy->node == disk->node &&
               copy->state.base.configuration_index == sim->configuration->index &&
               raft_configuration_voters(sim->configuration) == sim->node_count && sim->node_count >= 3;
}

static void set_back(struct sim *sim, struct sim_node *node)
{
        struct disk *copy = sim->rare.copy;

        if (copy && copy->log_last < node->disk.log_last && is_safe_copy(sim, copy, &node->disk) &&
            !node->disk.synced) {
                sim_trace(sim, "node %u is set back to entry %" PRIu64, node->number + 1, copy->log_last);
                /* The leader forgets what a node had when their link ends (SAFETY.md C2). It makes a new process wait
                 * for that, but the hello of the very first release does not show that the process is new. */
                if (!sim->tells_process)
                        node->down_until = sim->now + NET_NOTICE_MAX;
                stop_for(sim, node, sim_between(sim, 1, 500));
                disk_set_back(sim, node, TAKE_POINTER(sim->rare.copy));
                rare_count(PATH_SET_BACK);
                sim->rare.kind = RARE_NONE;
                return;
        }
        disk_free_copy(copy);
        sim->rare.copy = disk_copy(&node->disk);
}

/* The victim is off meanwhile, and returns with the first clients. */
static void be_quiet(struct sim *sim, struct sim_node *node)
{
        sim_trace(sim, "--- nobody asks for minutes ---");
        sim->rare.kind = RARE_NONE;
        sim->rare.quiet_until = sim->now + QUIET_MS * MS;
        sim->faults_until += QUIET_MS * MS;
        sim->faults = false;
        fault_end(sim);
        stop_for(sim, node, QUIET_MS);
        rare_count(PATH_QUIET);
}

void rare_next(struct sim *sim)
{
        if (sim->rare.kind == RARE_NONE || !sim_chance(sim, 250))
                return;
        switch (sim->rare.kind) {
        case RARE_ROW:
                damage_row(sim, sim->rare.victim);
                return;
        case RARE_HIDDEN_ROW:
                hide_row(sim, sim->rare.victim);
                return;
        case RARE_SET_BACK:
                set_back(sim, sim->rare.victim);
                return;
        case RARE_QUIET:
                be_quiet(sim, sim->rare.victim);
                return;
        case RARE_RECOVERY:
                recovery_try(sim, sim->rare.victim);
                return;
        case RARE_TRANSFER: /* disk.c does it when it reads */
        case RARE_NONE:
                return;
        }
}

bool rare_puts_off(struct sim *sim, const struct sim_event *event)
{
        if (sim->rare.quiet_until != 0 && sim->now >= sim->rare.quiet_until) {
                sim->rare.quiet_until = 0;
                sim->faults = true;
        }
        if (sim->rare.quiet_until == 0 || (event->kind != EVENT_CLIENT && event->kind != EVENT_FAULT))
                return false;
        if (event->kind == EVENT_CLIENT && sim->clients[event->node].next_at == sim->now)
                sim->clients[event->node].next_at = sim->rare.quiet_until;
        sim_at(sim, sim->rare.quiet_until, event->kind, event->node, event->other, event->life, NULL);
        return true;
}

/* --- what must hold --- */

void rare_watch(struct sim *sim, struct sim_node *node)
{
        const struct raft *raft = replica_raft(node->replica);
        bool is_damaged = node_is_damaged(node);

        node->runs_on_copy = node->runs_on_copy && raft_doubts_log(raft);
        if (is_damaged && !node->disk.was_damaged && !sim->rare.has_two_tables)
                sim_fail(sim, "U3: node %u calls its table damaged, which nobody has touched", node->number + 1);
        if (is_damaged && raft_role(raft) == RAFT_LEADER && sim->rare.damaged_term != raft_term(raft)) {
                sim->rare.damaged_term = raft_term(raft);
                rare_count(PATH_DAMAGED_LEADER);
        }
        if (is_damaged == node->was_damaged)
                return;
        node->was_damaged = is_damaged;
        sim_trace(sim, "node %u is %s", node->number + 1, is_damaged ? "damaged" : "no longer damaged");
        if (is_damaged)
                rare_count(replica_damage(node->replica) == DAMAGE_OUTVOTED ? PATH_OUTVOTED : PATH_WRONG_ROWS);
        else if (replica_repair_count(node->replica) > 0)
                rare_count(PATH_REPAIR);
}

static bool is_outvoted(const struct sim *sim, uint64_t sum)
{
        size_t others = 0;

        for (const struct sim_node *node = sim->nodes; node < sim->nodes + sim->node_count; node++)
                others += raft_configuration_votes(sim->configuration, node->disk.node) &&
                          lock_table_sum(replica_table(node->replica)) != sum;
        return others > raft_configuration_voters(sim->configuration) / 2;
}

const char *rare_what_is_wrong(struct sim *sim)
{
        uint64_t true_sum = lock_table_sum(sim->truth);

        for (const struct sim_node *node = sim->nodes; node < sim->nodes + sim->node_count; node++) {
                uint64_t sum = lock_table_sum(replica_table(node->replica));

                if (node_is_damaged(node))
                        return "a node is not repaired";
                if (sim->rare.has_two_tables ? is_outvoted(sim, sum) : sum != true_sum)
                        return "a node has another sum than the others";
        }
        return NULL;
}

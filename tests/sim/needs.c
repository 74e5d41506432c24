/* needs.c - an operator changes what a job uses. These records must survive each crash and snapshot, like locks. */
#include "lock/needs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "sim.h"

constexpr uint64_t OPERATOR_CONNECTION = 1'000'000'000;

void needs_next(struct sim *sim)
{
        static const char *const hosts[] = { "n1", "n2", "n3" }, *const names[] = { "", "DB", "CACHE DB" };

        if (!sim->faults || sim->seed % 7 != 3)
                return;

        struct sim_node *asked = &sim->nodes[sim_random(sim, sim->node_count)];
        struct needs_record record = { .kind = sim_chance(sim, 300) ? NEEDS_OF_WORK : NEEDS_OF_HOST };
        struct admin_request request = { .kind = ADMIN_NEEDS, .lock = SIM_NEEDS_LOCK, .by = { 5, "uid:0" } };
        struct bytes text = { 0 };

        if (!asked->replica || asked->paused_until > sim->now)
                return;
        record.edition = sim_random(sim, 3);
        (void)strcpy(record.host, hosts[sim_random(sim, ARRAY_SIZE(hosts))]);
        (void)strcpy(record.names, names[sim_random(sim, ARRAY_SIZE(names))]);
        needs_record_put(&text, &record);
        request.needs = text.data;
        request.needs_size = text.size;

        sim_trace(sim, "an operator asks node %u to list '%s' for %s", asked->number + 1, record.names, record.host);
        sim->told = 0;
        replica_admin(asked->replica, &(struct replica_origin){ .connection = OPERATOR_CONNECTION }, &request,
                      node_clock(sim, asked) + 10000);
        bytes_done(&text);
        node_want_turn(sim, asked);
}

void needs_commit(struct sim *sim, const struct raft_entry *entry)
{
        const struct lock_moment moment = { .index = entry->index, .cluster_ms = entry->cluster_ms };
        struct lock_needs_change change;

        if (sim->configuration->level < LEVEL_NEEDS)
                sim_fail(sim, "J5: the list at %" PRIu64 " is committed below its feature level", entry->index);
        if (!lock_needs_change_get(entry->body, entry->size, &change))
                sim_fail(sim, "the list at %" PRIu64 " is malformed", entry->index);
        lock_table_apply_needs(sim->truth, &moment, &change);
}

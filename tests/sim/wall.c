/* wall.c - the wall clocks of the nodes, and whether periods last as long in true time as they should (T8). */
#include <inttypes.h>

#include "history.h"

#define EPOCH_MS UINT64_C(1700000000000)
/* A wrong clock is off by whole hours, and no run lasts an hour. So each entry shows the true time of its making. */
#define HOUR_MS UINT64_C(3600000)
#define MOST_HOURS 48
/* Clocks count whole milliseconds, and each new leader may round up. */
#define ROUNDING_MS 100

/* Most seeds have one wrong clock. In the others, each start gives a node another wall clock.
 * Seeds in which monotonic clocks jump are among these, because nothing is promised about their times. */
void wall_begin(struct sim *sim)
{
        sim->wall.random = ~sim->seed;
        sim->wall.born_ms = sim->now / MS;
        if (sim->drift_per_1000 == 0 || (sim_draw(&sim->wall.random) % 6 == 0 && !sim->wants_due))
                return;
        sim->wall.wrong = &sim->nodes[sim_draw(&sim->wall.random) % sim->node_count];
        sim_trace(sim, "all wall clocks are right, except that of node %u", sim->wall.wrong->number + 1);
}

uint64_t wall_clock(const struct sim *sim, const struct sim_node *node)
{
        if (!sim->script && !sim->wall.wrong)
                return node_clock(sim, node) + 5;
        return EPOCH_MS + sim->now / MS + node->wall_ahead_ms;
}

void wall_jump(struct sim *sim, struct sim_node *node)
{
        int hours;

        if (!node || node != sim->wall.wrong || sim_draw(&sim->wall.random) % 2 == 0)
                return;
        hours = (int)(sim_draw(&sim->wall.random) % (2 * MOST_HOURS + 1)) - MOST_HOURS;
        node->wall_ahead_ms = (uint64_t)hours * HOUR_MS;
        sim_trace(sim, "the wall clock of node %u is off by %d hours", node->number + 1, hours);
}

uint64_t wall_true_ms(uint64_t wall_ms)
{
        return (wall_ms + MOST_HOURS * HOUR_MS - EPOCH_MS) % HOUR_MS;
}

/* The only voter may also have elected a node that has just given up its vote (M20). */
static bool votes_alone_with_wrong_clock(const struct sim *sim, uint64_t term)
{
        return raft_configuration_voters(sim->configuration) == 1 &&
               (sim->leader_of_term[term] == sim->wall.wrong->number + 1 ||
                raft_configuration_votes(sim->configuration, sim->wall.wrong->disk.node));
}

/* history.c judges periods by the age, and the age must never be ahead of true time. It may lag, because a clock that
 * jumps back can hide an outage. So a period ends early at most by an outage that was hidden before it began. */
void wall_check_age(struct sim *sim, const struct raft_entry *entry)
{
        uint64_t age_ms = sim->history->ages[entry->index], most_ms;
        uint64_t fastest_rate = sim->drift_per_1000 == 10 ? 1004 : 1150; /* of change_clock in fault.c */

        if (!sim->wall.wrong || entry->wall_ms == 0)
                return;
        most_ms = (wall_true_ms(entry->wall_ms) - sim->wall.born_ms) * fastest_rate / 1000 + ROUNDING_MS +
                  sim->wall.excused_ms;
        if (age_ms <= most_ms)
                return;
        if (!votes_alone_with_wrong_clock(sim, entry->term))
                sim_fail(sim, "T8: periods end %" PRIu64 " ms early at %" PRIu64 ", with only one wrong clock",
                         age_ms - most_ms, entry->index);
        sim->wall.excused_ms += age_ms - most_ms + ROUNDING_MS;
}

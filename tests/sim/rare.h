/* rare.h - faults that few clusters ever meet, and how often the runs took the rare paths.
 *
 * A seed has one kind of them at most, beside its other faults. It hits one node, the victim.
 * No other node may ever call itself damaged. */
#pragma once

#include "replica/damage.h"
#include "sim.h"

/* rare.c */
void rare_begin(struct sim *sim);
/* Called with each fault. */
void rare_next(struct sim *sim);
/* True: the cluster is quiet, so this event was put off. */
bool rare_puts_off(struct sim *sim, const struct sim_event *event);
/* After each turn of the node. */
void rare_watch(struct sim *sim, struct sim_node *node);
/* NULL: all tables are sound. Call it when all nodes have applied the whole log. */
const char *rare_what_is_wrong(struct sim *sim);
void rare_count(enum rare_path path);
/* Prints the counts of all runs. False: a path that this build can reach was never taken. */
bool rare_print_counts(void);

/* rows.c - changes of one stored row. Each returns false if the disk has no such row. */
bool rows_flip_bit(struct sim *sim, struct disk *disk);
bool rows_lose_any(struct sim *sim, struct disk *disk);
bool rows_lose(struct disk *disk, enum raft_table table, const char *key);
/* The row that was overwritten or deleted last comes back. */
bool rows_revive(struct disk *disk);
/* Changes a row in a way that no client can see. */
bool rows_differ_harmlessly(struct disk *disk);
/* Gives the rows the sum that they have now, as if the damage were older than LEVEL_SUM. */
bool rows_hide_damage(struct disk *disk);
bool rows_have_their_sum(const struct disk_state *state);

/* recovery.c - makes a new cluster of a copy of this disk, as "dlockd --recover" does, and starts its node. */
void recovery_try(struct sim *sim, const struct sim_node *node);

static inline bool node_is_damaged(const struct sim_node *node)
{
        return node->replica && replica_damage(node->replica) != DAMAGE_NONE;
}

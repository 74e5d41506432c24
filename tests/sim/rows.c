/* rows.c - what a bad disk, or a person with sqlite3, does to one stored row. */
#include <string.h>

#include "rare.h"

/* In the row "leases": the lowest byte of the time until which the cluster grants nothing. */
#define QUIET_UNTIL_OFFSET 5

static struct disk_record *find_row(const struct disk *disk, enum raft_table table, const char *key)
{
        for (struct disk_record *row = disk->state.records; row < disk->state.records + disk->state.count; row++)
                if (row->table == table && strcmp(row->key, key) == 0)
                        return row;
        return NULL;
}

/* Most rows are results, so the table is chosen first. */
static struct disk_record *choose_row(struct sim *sim, const struct disk *disk)
{
        enum raft_table table = (enum raft_table)sim_between(sim, RAFT_TABLE_LOCK, RAFT_TABLE_SHARE);
        struct disk_record *chosen = NULL;
        uint64_t count = 0;

        for (size_t i = 0; i < disk->state.count; i++)
                if (disk->state.records[i].table == table && sim_random(sim, ++count) == 0)
                        chosen = &disk->state.records[i];
        return chosen;
}

/* A higher index in the body of the row "sum" stops the start, so only its number changes. */
bool rows_flip_bit(struct sim *sim, struct disk *disk)
{
        struct disk_record *row = choose_row(sim, disk);

        if (!row)
                return false;
        if (strcmp(row->key, BASE_SUM_KEY) == 0 || sim_chance(sim, 100))
                row->number ^= UINT64_C(1) << sim_random(sim, 63);
        else
                row->body.data[sim_random(sim, row->body.size)] ^= (uint8_t)(1u << sim_random(sim, 8));
        return true;
}

bool rows_lose(struct disk *disk, enum raft_table table, const char *key)
{
        return disk_put_row(&disk->state, &(struct raft_record){ .table = table, .key = key });
}

bool rows_lose_any(struct sim *sim, struct disk *disk)
{
        const struct disk_record *row = choose_row(sim, disk);

        return row && rows_lose(disk, row->table, row->key);
}

bool rows_revive(struct disk *disk)
{
        struct disk_record old = disk->state.replaced;
        struct raft_record row = disk_view_row(&old);

        if (!old.key)
                return false;
        disk->state.replaced = (struct disk_record){ 0 };
        (void)disk_put_row(&disk->state, &row);
        disk_free_row(&old);
        return true;
}

bool rows_differ_harmlessly(struct disk *disk)
{
        struct disk_record *row = find_row(disk, RAFT_TABLE_PROMISE, "leases");

        if (row)
                row->body.data[QUIET_UNTIL_OFFSET]++;
        return row;
}

static struct base_sum add_up(const struct disk_state *state)
{
        struct base_sum sum = { 0 };

        for (size_t i = 0; i < state->count; i++) {
                struct raft_record row = disk_view_row(&state->records[i]);

                base_sum_add(&sum, &row);
        }
        return sum;
}

bool rows_hide_damage(struct disk *disk)
{
        struct disk_record *row = find_row(disk, RAFT_TABLE_PROMISE, BASE_SUM_KEY);

        if (row)
                row->number = add_up(&disk->state).counted;
        return row;
}

bool rows_have_their_sum(const struct disk_state *state)
{
        struct base_sum sum = add_up(state);

        return base_sum_is_right(&sum, &state->base);
}

/* sentence_damage.c - what scenarios say of damaged tables. */
#include "sim/rare.h"
#include "replica/compare.h"
#include "sim/sentence.h"

static bool has_stored_all(struct sim *sim, const struct words *words)
{
        return words->n->disk.state.base.index == sim->committed_last && !words->n->disk.writes;
}

static bool lose_lock(_unused_ struct sim *sim, const struct words *words)
{
        char name[] = "lock/a";

        name[5] = (char)('a' + words->lock);
        words->n->disk.was_damaged = true;
        return rows_lose(&words->n->disk, RAFT_TABLE_LOCK, name);
}

static bool hide_damage(_unused_ struct sim *sim, const struct words *words)
{
        words->n->hides_damage = true;
        return rows_hide_damage(&words->n->disk);
}

static bool is_damaged(_unused_ struct sim *sim, const struct words *words)
{
        return node_is_damaged(words->n);
}

static bool was_never_damaged(_unused_ struct sim *sim, const struct words *words)
{
        return !node_is_damaged(words->n) && replica_repair_count(words->n->replica) == 0;
}

static bool is_repaired(_unused_ struct sim *sim, const struct words *words)
{
        if (node_is_damaged(words->n) || replica_repair_count(words->n->replica) == 0)
                return false;
        words->n->hides_damage = false;
        return true;
}

static bool sees_equal_tables(struct sim *sim, const struct words *words)
{
        return compare_report_of(words->n->replica, words->n->disk.node)->equal_index == sim->committed_last;
}

static bool sees_no_equal_tables(struct sim *sim, const struct words *words)
{
        return !sees_equal_tables(sim, words);
}

static bool sees_difference(_unused_ struct sim *sim, const struct words *words)
{
        const struct table_report *report = compare_report_of(words->n->replica, words->m->disk.node);

        return report && report->differs;
}

/* An entry in each heartbeat leaves no quiet moment. */
static bool keep_busy(struct sim *sim, const struct words *words)
{
        uint64_t until = sim->now + words->number * MS;

        while (sim->now < until) {
                (void)sentence_do(sim, "eve asks node 1 for lock/d");
                (void)sentence_do(sim, "eve is told yes");
                (void)sentence_do(sim, "eve gives lock/d back through node 1");
                (void)sentence_do(sim, "wait 100 ms");
        }
        return true;
}

const struct sentence sentences_damage[] = {
        { "node N has stored its table", UNTIL, has_stored_all },
        { "disk N loses the row of L", DO, lose_lock },
        { "the sum of disk N hides that", DO, hide_damage },
        { "node N is damaged", UNTIL, is_damaged },
        { "node N is still damaged", NOW, is_damaged },
        { "node N was never damaged", NOW, was_never_damaged },
        { "node N is repaired", UNTIL, is_repaired },
        { "node N sees equal tables", UNTIL, sees_equal_tables },
        { "node N sees no equal tables", NOW, sees_no_equal_tables },
        { "node N sees that node M differs", UNTIL, sees_difference },
        { "eve keeps the first node busy for # ms", DO, keep_busy },
        { .pattern = NULL },
};

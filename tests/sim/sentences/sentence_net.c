/* sentence_net.c - what scenarios say of the network, disks and time. */
#include "sim/sentence.h"

#include <string.h>

static bool set_cut(struct sim *sim, const struct words *words, bool cut)
{
        sim->cut[words->n->number][words->m->number] = sim->cut[words->m->number][words->n->number] = cut;
        if (cut)
                net_break(sim, words->n->number, words->m->number, 1);
        return true;
}

static bool cut(struct sim *sim, const struct words *words)
{
        return set_cut(sim, words, true);
}

static bool heal(struct sim *sim, const struct words *words)
{
        return set_cut(sim, words, false);
}

static bool lose_one(struct sim *sim, const struct words *words)
{
        net_break_one(sim, words->n->number, words->m->number);
        return true;
}

static bool isolate(struct sim *sim, const struct words *words)
{
        for (unsigned i = 0; i < sim->node_count; i++)
                if (i != words->n->number)
                        (void)set_cut(sim, &(struct words){ .n = words->n, .m = &sim->nodes[i] }, true);
        return true;
}

static bool join_again(struct sim *sim, const struct words *words)
{
        for (unsigned i = 0; i < sim->node_count; i++)
                if (i != words->n->number)
                        (void)set_cut(sim, &(struct words){ .n = words->n, .m = &sim->nodes[i] }, false);
        return true;
}

static bool hold(struct sim *sim, const struct words *words)
{
        static const struct {
                const char *word;
                enum net_hold kinds;
        } kinds[] = {
                { "entries", HOLD_ENTRIES },
                { "heartbeats", HOLD_HEARTBEATS },
                { "appends", HOLD_ENTRIES | HOLD_HEARTBEATS },
                { "replies", HOLD_REPLIES },
                { "votes", HOLD_VOTES },
                { "snapshots", HOLD_SNAPSHOTS },
                { "requests", HOLD_REQUESTS },
                { "everything", HOLD_EVERYTHING },
        };

        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
                if (strcmp(words->word, kinds[i].word) == 0) {
                        net_hold(sim, words->n->number, words->m->number, kinds[i].kinds);
                        return true;
                }
        return false;
}

static bool release(struct sim *sim, const struct words *words)
{
        net_release(sim, words->n->number, words->m->number, NET_RELEASE);
        return true;
}

static bool lose(struct sim *sim, const struct words *words)
{
        net_release(sim, words->n->number, words->m->number, NET_LOSE);
        return true;
}

static bool repeat(struct sim *sim, const struct words *words)
{
        net_release(sim, words->n->number, words->m->number, NET_REPEAT);
        return true;
}

static bool repeat_first(struct sim *sim, const struct words *words)
{
        net_release(sim, words->n->number, words->m->number, NET_REPEAT_FIRST);
        return true;
}

static bool is_held(struct sim *sim, const struct words *words)
{
        return net_held(sim, words->n->number, words->m->number) > 0;
}

static bool nothing_is_held(struct sim *sim, const struct words *words)
{
        return !is_held(sim, words);
}

static bool disk_holds(struct sim *sim, const struct words *words)
{
        disk_hold(sim, words->n, true);
        return true;
}

static bool disk_goes_on(struct sim *sim, const struct words *words)
{
        disk_hold(sim, words->n, false);
        return true;
}

static bool disk_writes_one(struct sim *sim, const struct words *words)
{
        if (!words->n->replica || !words->n->disk.writes)
                return false;
        disk_sync(sim, words->n);
        node_want_turn(sim, words->n);
        return true;
}

static bool disk_has_writes(struct sim *sim, const struct words *words)
{
        (void)sim;
        return words->n->disk.writes != NULL;
}

static bool disk_answers_late(struct sim *sim, const struct words *words)
{
        words->n->reader_busy_until = sim->now + words->number * MS;
        return true;
}

static bool wait_ms(struct sim *sim, const struct words *words)
{
        uint64_t until = sim->now + words->number * MS;

        while (sim->now < until && run_step(sim))
                ;
        return true;
}

const struct sentence sentences_net[] = {
        { "cut N M", DO, cut },
        { "heal N M", DO, heal },
        { "one of two connections between N and M is lost", DO, lose_one },
        { "node N is cut off", DO, isolate },
        { "node N is connected again", DO, join_again },
        { "hold W from N to M", DO, hold },
        { "release from N to M", DO, release },
        { "lose from N to M", DO, lose },
        { "repeat from N to M", DO, repeat },
        { "repeat the first from N to M", DO, repeat_first },
        { "something is held from N to M", UNTIL, is_held },
        { "nothing is held from N to M", NOW, nothing_is_held },
        { "disk N holds", DO, disk_holds },
        { "disk N goes on", DO, disk_goes_on },
        { "disk N writes one", DO, disk_writes_one },
        { "disk N has something to write", UNTIL, disk_has_writes },
        { "disk N answers no read for # ms", DO, disk_answers_late },
        { "wait # ms", DO, wait_ms },
        { .pattern = NULL },
};

/* sentence_fixed.c - clients are workers with fixed leases. They know the token of each lock. */
#include <string.h>

#include "sim/fixed.h"
#include "sim/sentence.h"

static struct fixed_worker *worker_of(struct sim *sim, const struct words *words)
{
        if (!sim->fixed)
                fixed_begin(sim);
        return &sim->fixed->workers[words->c->number];
}

/* A sentence without a number asks for a lease without an end. */
static bool ask(struct sim *sim, const struct words *words, enum lock_change_kind kind, bool with_next)
{
        struct fixed_worker *worker = worker_of(sim, words);
        struct lock_request *request = fixed_prepare(sim, worker, kind, words->lock);

        if (request->fixed)
                request->ttl_ms = words->number != 0 ? (uint32_t)words->number : FIXED_NEVER;
        if (with_next)
                fixed_add_lock(worker, words->lock + 1);
        fixed_send(sim, worker, words->n);
        return true;
}

static bool fixes(struct sim *sim, const struct words *words)
{
        return ask(sim, words, LOCK_CHANGE_PREEMPT, false);
}

static bool fixes_two(struct sim *sim, const struct words *words)
{
        return ask(sim, words, LOCK_CHANGE_PREEMPT, true);
}

static bool extends(struct sim *sim, const struct words *words)
{
        return ask(sim, words, LOCK_CHANGE_EXTEND, false);
}

static bool releases(struct sim *sim, const struct words *words)
{
        return ask(sim, words, LOCK_CHANGE_RELEASE, false);
}

static bool renews(struct sim *sim, const struct words *words)
{
        return ask(sim, words, LOCK_RENEW, false);
}

static bool reads(struct sim *sim, const struct words *words)
{
        fixed_read(sim, worker_of(sim, words), words->n, words->lock);
        return true;
}

static bool gets_outcome(struct sim *sim, const struct words *words)
{
        return strcmp(client_outcomes[worker_of(sim, words)->outcome], words->word) == 0;
}

static bool saw_left(struct sim *sim, const struct words *words)
{
        int64_t left_ms = worker_of(sim, words)->left_ms, most_ms = (int64_t)words->number;

        return left_ms <= most_ms && left_ms > most_ms - 100;
}

const struct sentence sentences_fixed[] = {
        { "C fixes L for # ms at node N", DO, fixes },
        { "C fixes L for ever at node N", DO, fixes },
        { "C fixes L and the next lock for # ms at node N", DO, fixes_two },
        { "C extends L to # ms at node N", DO, extends },
        { "C extends L for ever at node N", DO, extends },
        { "C releases L by its token at node N", DO, releases },
        { "C renews L by its token at node N", DO, renews },
        { "C reads the time left of L at node N", DO, reads },
        { "C gets W", UNTIL, gets_outcome },
        { "C saw nearly # ms left", NOW, saw_left },
        { NULL, DO, NULL },
};

#include "problem_cache.h"

#include <poll.h>

#include "base/os/clock.h"

/* A look waits so long for the end of an election, and for a node that has just started. */
#define ELECTION_MS 15000
#define ELECTION_POLL_MS 500

static bool may_get_majority_soon(const struct problems *problems)
{
        const struct problem *no_majority = problems_first_of_topic(problems, TOPIC_MAJORITY);

        if (!no_majority)
                return false;
        const bool is_electing = no_majority->may_heal;
        const bool has_heard_of_leader = problems->status->status->leader_age_ms >= 0;
        return is_electing || !has_heard_of_leader;
}

static struct problems *read_after_election(struct dlock *dlock)
{
        const uint64_t end_ms = clock_monotonic_ms() + ELECTION_MS;

        for (;;) {
                struct problems *problems = problems_new();

                problems->lists_past_outages = true;
                problems_ask(problems, dlock);
                if (!may_get_majority_soon(problems) || clock_monotonic_ms() >= end_ms)
                        return problems;
                problems_free(&problems);
                (void)poll(NULL, 0, ELECTION_POLL_MS);
        }
}

const struct problems *problem_cache_get(struct problem_cache *cache)
{
        if (!cache->problems)
                cache->problems = read_after_election(cache->dlock);
        return cache->problems;
}

void problem_cache_drop(struct problem_cache *cache)
{
        problems_free(&cache->problems);
}

/* laps.c - counts the laps of users, and those of the entries that are not committed yet. */
#include "replica/laps.h"

#include <assert.h>

#include "base/cleanup.h"
#include "format/principal.h"

unsigned laps_hash_user(const struct laps *laps, const struct principal *principal, uint64_t seed)
{
        const struct principal account = principal_account(principal);
        uint64_t hash = seed;

        for (size_t i = 0; i < account.size; i++)
                hash = (hash ^ (uint8_t)account.text[i]) * UINT64_C(0x100000001b3); /* the multiplier of FNV-1a */
        return 1 + (unsigned)((hash >> 32) % (ARRAY_SIZE(laps->users) - 1));
}

void laps_enter(struct laps *laps, unsigned user, uint64_t now_ms)
{
        assert(user != LAPS_NO_USER && user < ARRAY_SIZE(laps->users));
        if (laps->last_user != LAPS_NO_USER && laps->last_user != user)
                laps->company_until_ms = now_ms + LIMIT_COMPANY_MS;
        laps->last_user = user;
        laps->users[user].waiting++;
}

void laps_leave(struct laps *laps, unsigned user)
{
        assert(laps->users[user].waiting > 0);
        laps->users[user].waiting--;
}

bool laps_is_user_full(const struct laps *laps, unsigned user)
{
        return laps->users[user].waiting >= LIMIT_USER_QUESTIONS;
}

uint64_t laps_assign(struct laps *laps, unsigned user)
{
        if (user == LAPS_NO_USER)
                return 0;

        uint64_t *last = &laps->users[user].last_lap;
        *last = MAX(*last + 1, laps->current);
        return *last;
}

void laps_note_commit(struct laps *laps, uint64_t commit_index)
{
        /* If that entry came from no request, its place in the ring still has an older lap. */
        laps->committed = MAX(laps->committed, laps->of_entry[commit_index % LIMIT_REQUESTS_AHEAD]);
}

bool laps_may_take(const struct laps *laps, uint64_t lap, uint64_t uncommitted, uint64_t now_ms)
{
        const uint64_t share = now_ms < laps->company_until_ms ? LIMIT_USER_AHEAD_IN_COMPANY : LIMIT_USER_AHEAD;

        if (uncommitted >= LIMIT_REQUESTS_AHEAD)
                return false;
        /* The first request can be many laps ahead, as when its user's earlier ones were dropped. It must not wait for
         * a commit that never comes. */
        if (uncommitted == 0)
                return true;
        return lap <= laps->committed + share;
}

void laps_advance(struct laps *laps, uint64_t lap)
{
        laps->current = MAX(laps->current, lap);
}

void laps_note_entry(struct laps *laps, uint64_t last_index)
{
        laps->of_entry[last_index % LIMIT_REQUESTS_AHEAD] = laps->current;
}

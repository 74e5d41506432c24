/* laps.h - shares the leader fairly between users (SAFETY.md F7).
 *
 * The leader works through the waiting requests in passes, called "laps". A lap has at most one request of each user.
 * If Alice sends 1,000 requests, they fill the next 1,000 laps. A request of Bob then joins the current lap, and does
 * not wait behind them.
 *
 * Bob's entry must also wait for the commit of all entries before it. So the leader limits the uncommitted entries, in
 * total and for each user. For the latter, it is enough to count laps. Suppose that the last committed entry is from
 * lap 100, and that a user's share is 64 entries. Then the leader may take the requests up to lap 164.
 *
 * This file only counts. question.c has the requests, sorted by their laps. */
#pragma once

#include "base/name.h"

/* The user of a request that takes no part in the laps. It gets lap 0, and so goes first. */
#define LAPS_NO_USER 0

/* It begins zeroed, and owns no memory. */
struct laps {
        uint64_t current;                        /* the latest lap from which a request was taken */
        uint64_t committed;                      /* the lap of the last committed entry */
        uint64_t of_entry[LIMIT_REQUESTS_AHEAD]; /* the lap of each recent entry, as a ring by its index */
        unsigned last_user;                      /* who has asked last */
        uint64_t company_until_ms;               /* until then several users compete, and each has a smaller share */
        struct laps_user {
                uint64_t last_lap; /* of its newest request */
                size_t waiting;    /* how many of its requests have no answer yet */
        } users[4096];
};

/* Returns the position of a user in users[], which is never LAPS_NO_USER. Users with the same hash count as one. So do
 * users who share an account, such as the users of one guest. */
unsigned laps_hash_user(const struct laps *laps, const struct principal *principal, uint64_t seed);

/* Call these when a request of this user arrives, and when it is answered or dropped. */
void laps_enter(struct laps *laps, unsigned user, uint64_t now_ms);
void laps_leave(struct laps *laps, unsigned user);
bool laps_is_user_full(const struct laps *laps, unsigned user);

/* Returns the lap for a request: the one after that of the user's previous request, but at least the current one. */
uint64_t laps_assign(struct laps *laps, unsigned user);

/* Call this with the commit index of the log before laps_may_take(). */
void laps_note_commit(struct laps *laps, uint64_t commit_index);
/* True if the limits let the leader take a request of this lap, while so many entries are uncommitted. */
bool laps_may_take(const struct laps *laps, uint64_t lap, uint64_t uncommitted, uint64_t now_ms);
/* Call this before a request of this lap is taken. */
void laps_advance(struct laps *laps, uint64_t lap);
/* Call this afterwards, with the last index of the log. A request that added no entry counts with the one before. */
void laps_note_entry(struct laps *laps, uint64_t last_index);

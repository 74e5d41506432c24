/* top_rank.h - keeps the first holds by some order, out of any number. A hold is one grant of a lock. */
#pragma once

#include "dlockctl/tool.h"

#define TOP_HOLDS_MAX LIMIT_NOTABLE_OLDEST
#define TOP_TEXT_BYTES 256

/* A copy of a row and its texts. */
struct top_hold {
        struct dlock_row row;
        unsigned round; /* in which it was seen last */
        char texts[6][TOP_TEXT_BYTES];
};

struct top_ranking {
        /* True: one row for each lock with waiters, most waiters first. False: one for each hold, oldest first. */
        bool by_waiters;
        struct top_hold *holds[TOP_HOLDS_MAX];
        size_t count;
};

/* The row is as of this round. As on the dashboard, dlock's own locks are left out. */
void top_rank(struct top_ranking *ranking, const struct dlock_row *row, unsigned round);
/* Drops the holds of this lock, or of all locks (NULL), that were not seen since that round. */
void top_rank_forget(struct top_ranking *ranking, const char *lock, unsigned round);

/* top_locks.h - finds the locks that "dlockctl top" shows: those with the most waiters, and those held longest.
 *
 * The screen is refreshed once a second, which is called a round. The cluster lists its locks by name, in pages, with
 * one row for each holder (a "hold"). There can be millions, so a round reads only some pages, and the next round goes
 * on there. One "pass" through the whole list can thus take many rounds. To keep the screen current meanwhile, these
 * rounds also ask for each lock that is shown, and for the list of locks with waiters.
 *
 * Nothing here blocks. The caller reads the answers of the server, and passes them to top_locks_take_answer(). */
#pragma once

#include "top_server.h"

/* Only top_locks.c changes these fields. */
struct top_locks {
        bool skips_ordinary;       /* after the first page, the node leaves out what cannot be shown (lock/notable.h) */
        struct top_server *server; /* gets all requests */
        struct top_ranking waited, oldest; /* the result; each hold remembers the round in which it was last seen */
        bool has_read_all;                 /* at least one pass is complete */

        /* The present pass. */
        unsigned pass_round; /* the round in which it began */
        uint64_t holds_read;
        char after[DLOCK_NAME_MAX + 1]; /* it goes on behind the hold of this lock; "": at the beginning */
        uint64_t after_token;           /* the token of that hold, because a lock may have several */
        uint64_t page_id;               /* of the last request for a page */
        unsigned pages_left;            /* that may still be asked for in this round */
};

struct top_locks top_locks_make(struct top_server *server, bool skips_ordinary);
void top_locks_free(struct top_locks *locks);

/* Begins to read at most pages_max pages, which must be 1 or more. */
void top_locks_begin_round(struct top_locks *locks, unsigned round, unsigned pages_max);
/* Takes a yes or a no to one of these requests. It may ask for the next page. */
void top_locks_take_answer(struct top_locks *locks, const struct dlock_answer *answer, unsigned round);

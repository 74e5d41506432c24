/* notable.h - picks the few holds that "dlockctl top" shows out of very many.
 *
 * To find the oldest of perhaps a million holds, an index would cost memory for each of them. So a node looks at the
 * holds, but sends only these:
 *
 * - those of locks that have waiters
 * - the LIMIT_NOTABLE_OLDEST oldest ones that it has looked at, apart from dlock's own
 * - the last one that it has looked at, because the next page begins behind the last row */
#pragma once

#include "lock/table.h"

struct notable_page {
        struct lock_view *views; /* in the order of lock_table_next. The caller frees the array */
        size_t count;
        bool has_more;
};

/* Looks at up to LIMIT_NOTABLE_LOOK_HOLDS holds with this prefix, and returns at most limit of them. It begins behind
 * the name and the token of "after". The views are valid until the table changes. */
struct notable_page lock_table_find_notable(const struct lock_table *table, const struct lock_name *prefix,
                                            const struct lock_view *after, size_t limit);

/* problem_cache.h - the list of problems that the alarm programs share, so that not each of them reads it again. */
#pragma once

#include "report/problems.h"

/* The caller sets the handle. Only these functions change "problems". */
struct problem_cache {
        struct dlock *dlock;
        struct problems *problems; /* NULL: the next problem_cache_get reads them */
};

/* Returns the list, which is valid until problem_cache_drop, and never NULL. If it must be read, this may wait some
 * seconds for the end of an election. */
const struct problems *problem_cache_get(struct problem_cache *cache);
void problem_cache_drop(struct problem_cache *cache);

/* new_locks.h - all that dlock-shutdown asks of the cluster. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Returns false if a node has shown that this host neither holds nor awaits a lock that is younger than age_ms. Without
 * an answer, it returns true. */
bool new_locks_may_exist(uint64_t age_ms);

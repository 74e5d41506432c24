/* move_rules.h - says to which other hosts the holder of a service's lock gives that lock up (SAFETY.md V6).
 *
 * The functions are pure, so tests can run them in virtual time. hold_move.c applies them to the queue of the lock.
 * held_ms is the time since this host got the lock, or 0 if the service has not been allowed to start yet. */
#pragma once

#include "hold_standing.h"

enum yield {
        YIELD_TO_NONE,
        YIELD_TO_HEALTHY,
        YIELD_TO_ANY, /* the service must not or does not run here, so even an unhealthy host is worth a try */
};

enum yield move_rules_choose_yield(const struct hold_standing *standing, uint64_t held_ms);
/* Returns true if the supervisor has reported since the grant that the service runs, but a part of it fails. */
bool move_rules_has_failing_part(const struct hold_standing *standing, uint64_t held_ms);

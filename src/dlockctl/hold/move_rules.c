#include "move_rules.h"

/* A service that is down everywhere changes its host at most this often. */
#define STAY_DOWN_MS 10000
/* While the service is down, the supervisor rewrites the mark within 5 s. An older mark does not show that it is
 * down. */
#define DOWN_MS 6000

static bool has_failed_since_grant(const struct hold_standing *standing, uint64_t held_ms)
{
        return standing->health == HOLD_UNHEALTHY && standing->mark.age_ms < held_ms;
}

/* Returns true if the supervisor has just reported that the service does not run at all. */
static bool is_down(const struct hold_standing *standing, uint64_t held_ms)
{
        return has_failed_since_grant(standing, held_ms) && standing->mark.kind == MARK_KIND_DOWN &&
               standing->mark.age_ms < DOWN_MS;
}

enum yield move_rules_choose_yield(const struct hold_standing *standing, uint64_t held_ms)
{
        if (standing->health == HOLD_HEALTHY)
                return YIELD_TO_NONE;
        if (standing->health == HOLD_DRAINED)
                return YIELD_TO_ANY;
        if (is_down(standing, held_ms) && held_ms >= STAY_DOWN_MS)
                return YIELD_TO_ANY;
        return YIELD_TO_HEALTHY;
}

bool move_rules_has_failing_part(const struct hold_standing *standing, uint64_t held_ms)
{
        return has_failed_since_grant(standing, held_ms) && standing->mark.kind == MARK_KIND_PART;
}

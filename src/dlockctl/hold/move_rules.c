#include "move_rules.h"

#include <string.h>

#include "report/services.h"

/* A service that is down everywhere changes its host at most this often. */
#define STAY_DOWN_MS 10000
/* While the service is down, the supervisor rewrites the mark within 5 s. An older mark does not show that it is
 * down. */
#define DOWN_MS 6000
/* If an unhealthy host gets the lock back within this time, it keeps it. Otherwise the service might run nowhere. */
#define STAY_AFTER_PASS_MS 60000

/* --- the decision --- */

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
        if (standing->health == HOLD_DRAINED || service_state_is_barred(&standing->service))
                return YIELD_TO_ANY;
        if (is_down(standing, held_ms) && held_ms >= STAY_DOWN_MS)
                return YIELD_TO_ANY;
        return YIELD_TO_HEALTHY;
}

static bool has_any_successor(const struct dlock_answer *queue)
{
        return services_has_successor(queue, /* only_healthy= */ false);
}

static bool has_healthy_successor(const struct dlock_answer *queue)
{
        return services_has_successor(queue, /* only_healthy= */ true);
}

static bool has_target(const struct move_memory *memory)
{
        return memory->target[0] != '\0';
}

/* For an unhealthy holder, which may be in the middle of a slow start. */
static enum yield choose_yield_by_start(struct move_facts facts)
{
        const struct service_state *service = &facts.standing->service;
        const struct mark *mark = &facts.standing->mark;
        const bool keeps_ending = mark->kind != MARK_KIND_PLAIN && mark->age_ms < DOWN_MS;

        if (facts.held_ms == 0 || keeps_ending)
                return YIELD_TO_HEALTHY;
        switch (service->start) {
        case START_ASSURED:
                return YIELD_TO_NONE;
        case START_PROLONGED:
                return YIELD_TO_UNTRIED;
        case START_ORDINARY:
        case START_OVERDUE:
        case START_FAILED:
                break;
        }
        return YIELD_TO_HEALTHY;
}

static enum yield choose_yield_or_stay(const struct move_memory *memory, struct move_facts facts)
{
        const enum yield yield = move_rules_choose_yield(facts.standing, facts.held_ms);
        const bool has_reason_to_stay = facts.now_ms < memory->stay_until_ms || memory->stays_with_failing_part;

        if (yield == YIELD_TO_HEALTHY && has_reason_to_stay)
                return YIELD_TO_NONE;
        if (yield == YIELD_TO_HEALTHY)
                return choose_yield_by_start(facts);
        return yield;
}

/* A failed --check-standbys needs no test here, because it makes the host unhealthy. */
bool move_rules_may_leave(const struct move_memory *memory, struct move_facts facts)
{
        return has_target(memory) || choose_yield_or_stay(memory, facts) != YIELD_TO_NONE;
}

bool move_rules_has_better_host(const struct move_memory *memory, struct move_facts facts,
                                const struct dlock_answer *queue)
{
        /* The target of a move gets the lock if all waiters before it are hold units, because these pass it on. */
        if (has_target(memory) && services_can_reach(queue, memory->target))
                return true;
        /* This host fails the check of --check-standbys, and a waiter passes it (ADD-ONS.md V17). */
        if (facts.standing->service.fitness == FITNESS_FAILS && services_has_fit_waiter(queue))
                return true;
        switch (choose_yield_or_stay(memory, facts)) {
        case YIELD_TO_ANY:
                return has_any_successor(queue);
        case YIELD_TO_HEALTHY:
                return has_healthy_successor(queue);
        case YIELD_TO_UNTRIED:
                return services_has_untried_waiter(queue);
        case YIELD_TO_NONE:
                break;
        }
        return false;
}

/* --- the memory --- */

/* Returns true if the service runs here, but one of its units keeps failing. */
static bool has_failing_part(struct move_facts facts)
{
        return has_failed_since_grant(facts.standing, facts.held_ms) && facts.standing->mark.kind == MARK_KIND_PART;
}

void move_rules_set_target(struct move_memory *memory, const char *client)
{
        (void)strcpy(memory->target, client);
}

void move_rules_note_standing(struct move_memory *memory, struct move_facts facts)
{
        /* A host that fails the check of --check-standbys cannot serve. So it passes the lock on even if it has just
         * done so (ADD-ONS.md V17). */
        if (facts.standing->is_unfit)
                memory->stay_until_ms = 0;
        if (!has_failing_part(facts))
                memory->stays_with_failing_part = false;
}

void move_rules_note_pass(struct move_memory *memory, uint64_t now_ms)
{
        /* Only a pass for the host's own sake is a reason to keep the lock next time. */
        if (!has_target(memory))
                memory->stay_until_ms = now_ms + STAY_AFTER_PASS_MS;
}

void move_rules_note_stay(struct move_memory *memory, struct move_facts facts, const struct dlock_answer *queue)
{
        const bool all_waiters_are_unhealthy = has_any_successor(queue) && !has_healthy_successor(queue);

        /* The waiters will seem healthy again when their failures are ten minutes old. The service stays here even
         * then, because each further move would interrupt the parts that work. */
        if (has_failing_part(facts) && all_waiters_are_unhealthy)
                memory->stays_with_failing_part = true;
}

#include "diagnosis.h"

#include <string.h>

/* A unit of Type=simple or Type=exec counts as started only after this time. systemd calls it active at once, even if
 * its program is about to fail. */
#define SETTLE_MS 1000

/* --- units that do not run --- */

/* A unit that systemd has skipped because of a Condition...= setting is meant to be off. But a skip before the grant
 * does not count, because dlock's own condition causes it on each host that lacks the lock. */
static bool is_skipped_on_purpose(struct systemd *systemd, const char *unit, uint64_t granted_at_ms)
{
        const bool were_conditions_met = unit_get_number(systemd, unit, "ConditionResult") != 0;

        return !were_conditions_met &&
               unit_get_number(systemd, unit, "ConditionTimestampMonotonic") / 1000 >= granted_at_ms;
}

static bool is_dead(struct systemd *systemd, const struct unit *unit, const char *service, uint64_t granted_at_ms)
{
        if (!unit_is_off(unit) || unit->job != 0)
                return false;
        if (unit->phase == UNIT_FAILED)
                return true;
        /* A oneshot unit that has run is not dead. It has done its work. */
        if (unit_is_task(systemd, unit->name) && unit_get_off_at_ms(systemd, unit->name) > 0)
                return false;
        /* The service itself must run, whatever its conditions say. */
        if (strcmp(unit->name, service) == 0)
                return true;
        return !is_skipped_on_purpose(systemd, unit->name, granted_at_ms);
}

struct idle_units diagnose_idle_units(struct systemd *systemd, const struct service_units *names,
                                      const struct units *watched, const struct restarts *restarts,
                                      uint64_t granted_at_ms)
{
        struct idle_units idle = { 0 };

        /* The loop runs backwards, so each field ends up with the first matching unit. That prefers the service. */
        for (size_t i = watched->count; i-- > 0;) {
                const struct unit *unit = &watched->all[i];
                const bool is_queued = unit_is_off(unit) && unit->job != 0;

                /* A unit that systemd is about to restart counts as starting if its end was clean: it has exited on
                 * purpose, and is in no restart loop. */
                if (unit->phase == UNIT_RESTARTS && !restarts[i].is_clean)
                        idle.crashed = unit;
                else if (unit->phase == UNIT_STOPPING || unit->is_stop_job)
                        idle.stopping = unit;
                else if (unit->phase == UNIT_STARTING || unit->phase == UNIT_RESTARTS || is_queued)
                        idle.starting = unit;
                else if (is_dead(systemd, unit, names->service, granted_at_ms))
                        idle.dead = unit;
        }
        return idle;
}

static bool is_off_since(struct systemd *systemd, const struct unit *unit, uint64_t since_ms)
{
        return unit_is_off(unit) && unit_get_off_at_ms(systemd, unit->name) < since_ms;
}

bool diagnose_never_started(struct systemd *systemd, const struct service_units *names, const struct units *watched,
                            uint64_t granted_at_ms)
{
        if (is_off_since(systemd, &watched->all[WATCHED_SERVICE], granted_at_ms))
                return true;
        return names->has_address && is_off_since(systemd, &watched->all[WATCHED_ADDRESS], granted_at_ms);
}

/* Returns true if the start of another member pulls this one in. */
static bool is_pulled_in(struct systemd *systemd, const struct units *members, const char *member)
{
        static const char *const properties[] = { "RequiredBy", "BoundBy", "WantedBy" };

        for (size_t i = 0; i < ARRAY_SIZE(properties); i++)
                FOREACH_LINE(other, unit_get(systemd, member, properties[i]))
                        if (units_have(members, other))
                                return true;
        return false;
}

const struct unit *diagnose_cause(struct systemd *systemd, const struct units *members, const struct unit *dead,
                                  uint64_t started_at_ms)
{
        if (dead->phase == UNIT_FAILED)
                return dead;
        for (size_t i = 0; i < members->count; i++) {
                const struct unit *member = &members->all[i];
                const bool has_failed_since_start =
                        member->phase == UNIT_FAILED && unit_get_off_at_ms(systemd, member->name) >= started_at_ms;

                /* A unit that no member needs, such as a job, has kept none from starting. */
                if (!has_failed_since_start || !is_pulled_in(systemd, members, member->name))
                        continue;
                /* If the member is ordered after the dead unit, its failure is an effect, and not the cause. */
                if (!unit_has(systemd, member->name, "After", dead->name))
                        return member;
        }
        return dead;
}

const struct unit *diagnose_awaited(const struct units *members, const struct unit *unit, enum unit_phase phase)
{
        if (unit->phase == phase)
                return unit;
        /* The unit has not begun yet, because its job waits for another unit, such as its mount. */
        for (size_t i = 0; i < members->count; i++)
                if (members->all[i].phase == phase)
                        return &members->all[i];
        return unit;
}

/* --- units that run --- */

/* Returns for how long a unit must be active before it counts as started.
 *
 * A worker may exit on purpose after each batch, and be restarted by systemd. If its last run did real work, the next
 * one counts as started at once. Otherwise the worker would seem to be starting half of the time. But if its last run
 * ended at once, the next one must first show that it lasts longer. */
static uint64_t find_settle_ms(struct systemd *systemd, const char *unit, const struct restarts *restarts)
{
        if (restarts->count > 0 && restarts->end.is_expected)
                return restarts->end.run_ms < RESTARTS_AT_ONCE_MS ? RESTARTS_AT_ONCE_MS : 0;
        return unit_has_type(systemd, unit, "simple") || unit_has_type(systemd, unit, "exec") ? SETTLE_MS : 0;
}

struct last_start diagnose_last_start(struct systemd *systemd, const struct units *watched,
                                      const struct restarts *restarts, uint64_t now_ms)
{
        struct last_start start = { .at_ms = 0, .has_settled = true };

        for (size_t i = 0; i < watched->count; i++) {
                const char *name = watched->all[i].name;
                const uint64_t active_at_ms = unit_get_active_at_ms(systemd, name);

                start.at_ms = MAX(start.at_ms, active_at_ms);
                /* No unit needs longer than this to settle, so systemd need not be asked. */
                if (now_ms >= active_at_ms + RESTARTS_AT_ONCE_MS)
                        continue;
                if (now_ms < active_at_ms + find_settle_ms(systemd, name, &restarts[i]))
                        start.has_settled = false;
        }
        return start;
}

#include "watched.h"

#include <string.h>

/* A unit counts as steady when it has been active for this long. A unit that crashes soon after each start never
 * becomes steady. */
#define STEADY_MS 3000

static bool has_unit(const struct units *units, const char *name)
{
        for (size_t i = 0; i < units->count; i++)
                if (strcmp(units->all[i].name, name) == 0)
                        return true;
        return false;
}

static void add_unit(struct units *units, const char *name)
{
        if (units->count == ARRAY_SIZE(units->all) || has_unit(units, name))
                return;
        units->all[units->count] = (struct unit){ .phase = UNIT_INACTIVE };
        (void)snprintf(units->all[units->count++].name, UNIT_NAME_BYTES, "%s", name);
}

void watched_read_group(const struct supervisor *supervisor, struct units *ret_group)
{
        ret_group->count = 0;
        add_unit(ret_group, supervisor->hold);
        FOREACH_LINE(member, unit_get(supervisor->systemd, supervisor->hold, "PropagatesStopTo"))
                add_unit(ret_group, member);
        systemd_get_units(supervisor->systemd, ret_group->all, ret_group->count);
}

/* Finds the members of the group that this unit pulls in, and adds them to the list "watched". Three kinds of member
 * are left out:
 * - The hold unit, which is the first element of group->all.
 * - Mounts. If a mount fails, the unit that needs it cannot start, and the supervisor notices that instead.
 * - Oneshot tasks, because it is normal for them to be inactive. */
static void add_dependencies(struct systemd *systemd, const struct units *group, const char *unit,
                             struct units *watched)
{
        static const char *const properties[] = { "Wants", "Requires", "BindsTo" };

        for (size_t i = 0; i < ARRAY_SIZE(properties); i++)
                FOREACH_LINE(other, unit_get(systemd, unit, properties[i]))
                        if (has_unit(group, other) && strcmp(other, group->all->name) != 0 &&
                            !unit_is_kind(other, ".mount") && !unit_is_task(systemd, other))
                                add_unit(watched, other);
}

void watched_read(const struct supervisor *supervisor, const struct units *group, struct units *ret_watched)
{
        struct systemd *systemd = supervisor->systemd;
        const char *service = supervisor->service;

        ret_watched->count = 0;
        add_unit(ret_watched, service);
        if (supervisor->has_address)
                add_unit(ret_watched, supervisor->address);
        /* ConsistsOf lists the units that have PartOf= on the service. */
        FOREACH_LINE(part, unit_get(systemd, service, "ConsistsOf"))
                if (unit_has(systemd, service, "Wants", part) || unit_has(systemd, service, "Requires", part))
                        add_unit(ret_watched, part);
        /* The "+ 1" skips the hold unit. */
        for (const struct unit *member = group->all + 1; member < group->all + group->count; member++)
                if (!has_unit(ret_watched, member->name) &&
                    unit_has(systemd, member->name, "UnitFileState", "enabled") && !unit_is_task(systemd, member->name))
                        add_unit(ret_watched, member->name);
        /* Most groups have only the hold unit and the service. They have no dependencies to add, so systemd is not
         * asked for any. */
        for (size_t i = 0; group->count > 2 && i < ret_watched->count; i++)
                add_dependencies(systemd, group, ret_watched->all[i].name, ret_watched);
        systemd_get_units(systemd, ret_watched->all, ret_watched->count);
}

static bool is_steady(struct systemd *systemd, const struct unit *unit, uint64_t now_ms)
{
        return unit->phase == UNIT_ACTIVE &&
               now_ms >= unit_get_number(systemd, unit->name, "ActiveEnterTimestampMonotonic") / 1000 + STEADY_MS;
}

/* Returns true for a service that runs a daemon, or whose effect lasts until its stop command runs. Any other oneshot
 * service, such as openvpn.service, is assumed only to pull in other units. */
static bool does_work(struct systemd *systemd, const char *unit)
{
        return unit_is_kind(unit, ".service") &&
               (!unit_has_type(systemd, unit, "oneshot") || unit_stops_by_command(systemd, unit));
}

bool watched_run_in_part(const struct supervisor *supervisor, const struct units *watched, uint64_t now_ms)
{
        struct systemd *systemd = supervisor->systemd;

        /* watched_read puts the service into all[0], and its address unit into all[1]. */
        if (!is_steady(systemd, &watched->all[0], now_ms) ||
            (supervisor->has_address && !is_steady(systemd, &watched->all[1], now_ms)))
                return false;
        for (const struct unit *unit = watched->all; unit < watched->all + watched->count; unit++)
                if (strcmp(unit->name, supervisor->address) != 0 && is_steady(systemd, unit, now_ms) &&
                    does_work(systemd, unit->name))
                        return true;
        return false;
}

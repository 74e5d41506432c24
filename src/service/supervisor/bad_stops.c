#include "bad_stops.h"

#include <string.h>

static bool has_failed_to_stop(struct systemd *systemd, const struct unit *unit, const char *known)
{
        if (strcmp(unit->name, known) == 0)
                return unit->phase != UNIT_ACTIVE && unit->phase != UNIT_INACTIVE;
        return unit->phase == UNIT_FAILED && unit_stop_has_failed(systemd, unit->name);
}

void bad_stops_reset_if_harmless(struct systemd *systemd, const struct unit *unit, const char *known)
{
        if (unit->phase == UNIT_FAILED && !has_failed_to_stop(systemd, unit, known))
                systemd_reset_failed(systemd, unit->name);
}

struct bad_stops bad_stops_find(struct systemd *systemd, const struct group_snapshot *group, const char *known)
{
        const bool group_may_run = group->hold.phase == UNIT_ACTIVE || group->hold.phase == UNIT_STOPPING;
        struct bad_stops found = { .failed = "", .stray = "", .late = "" };

        for (size_t i = 0; i < group->members.count; i++) {
                const struct unit *unit = &group->members.all[i];

                if (has_failed_to_stop(systemd, unit, known))
                        found.failed = unit->name;
                if (group_may_run || unit_is_off(unit))
                        continue;
                found.stray = unit->name;
                if (unit_stops_by_command(systemd, unit->name))
                        found.late = unit->name;
        }
        return found;
}

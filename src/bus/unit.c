/* unit.c - common questions about one unit, built on systemd_get. systemd.h declares them. */
#include <string.h>

#include "base/parse.h"
#include "systemd.h"

bool unit_has(struct systemd *systemd, const char *unit, const char *property, const char *value)
{
        _cleanup_free_ char *text = systemd_get(systemd, unit, property);

        FOREACH_LINE(line, text)
                if (strcmp(line, value) == 0)
                        return true;
        return false;
}

uint64_t unit_get_number(struct systemd *systemd, const char *unit, const char *property)
{
        _cleanup_free_ char *text = systemd_get(systemd, unit, property);
        uint64_t number;

        return parse_u64(text, &number) ? number : 0;
}

bool unit_is_kind(const char *unit, const char *suffix)
{
        const char *dot = strrchr(unit, '.');

        return dot && strcmp(dot, suffix) == 0;
}

bool unit_is_off(const struct unit *unit)
{
        return unit->phase == UNIT_INACTIVE || unit->phase == UNIT_FAILED;
}

bool unit_has_type(struct systemd *systemd, const char *unit, const char *type)
{
        return unit_is_kind(unit, ".service") && unit_has(systemd, unit, "Service.Type", type);
}

bool unit_is_task(struct systemd *systemd, const char *unit)
{
        return unit_has_type(systemd, unit, "oneshot") && !unit_get_number(systemd, unit, "Service.RemainAfterExit");
}

static bool is_set(struct systemd *systemd, const char *unit, const char *property)
{
        _cleanup_free_ char *text = systemd_get(systemd, unit, property);

        return *text;
}

bool unit_stops_by_command(struct systemd *systemd, const char *unit)
{
        return unit_is_kind(unit, ".service") && unit_get_number(systemd, unit, "Service.RemainAfterExit") &&
               (is_set(systemd, unit, "Service.ExecStop") || is_set(systemd, unit, "Service.ExecStopPost"));
}

bool unit_stop_has_failed(struct systemd *systemd, const char *unit)
{
        if (!unit_has(systemd, unit, "ActiveState", "failed") || !unit_stops_by_command(systemd, unit))
                return false;
        /* If the unit has not become active since its last start began, then the start has failed, and not the stop. */
        if (unit_get_number(systemd, unit, "ActiveEnterTimestampMonotonic") <
            unit_get_number(systemd, unit, "InactiveExitTimestampMonotonic"))
                return false;
        /* Unless the service is a oneshot, its main process runs while the unit is active. If that process ended with
         * an error (ExecMainStatus), then it made the unit fail, and the stop command is not to blame. */
        return unit_has_type(systemd, unit, "oneshot") || unit_get_number(systemd, unit, "Service.ExecMainStatus") == 0;
}

#include "unit.h"

#include <signal.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/parse.h"
#include "base/text.h"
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

uint64_t unit_get_active_at_ms(struct systemd *systemd, const char *unit)
{
        return unit_get_number(systemd, unit, "ActiveEnterTimestampMonotonic") / 1000;
}

uint64_t unit_get_off_at_ms(struct systemd *systemd, const char *unit)
{
        return unit_get_number(systemd, unit, "InactiveEnterTimestampMonotonic") / 1000;
}

uint64_t unit_get_age_ms(struct systemd *systemd, const char *unit)
{
        const uint64_t begun_at_ms = unit_get_number(systemd, unit, "InactiveExitTimestampMonotonic") / 1000;

        return clock_monotonic_ms() - begun_at_ms;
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

bool unit_is_off_now(struct systemd *systemd, const char *name)
{
        struct unit unit = { .phase = UNIT_ACTIVE };

        (void)snprintf(unit.name, sizeof(unit.name), "%s", name);
        systemd_get_units(systemd, &unit, 1);
        return unit_is_off(&unit);
}

bool unit_is_up_now(struct systemd *systemd, const char *name)
{
        _cleanup_free_ char *state = systemd_get(systemd, name, "ActiveState");

        return TEXT_IS_ONE_OF(state, "active", "reloading");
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

        return text[0] != '\0';
}

bool unit_stops_by_command(struct systemd *systemd, const char *unit)
{
        return unit_is_kind(unit, ".service") && unit_get_number(systemd, unit, "Service.RemainAfterExit") &&
               (is_set(systemd, unit, "Service.ExecStop") || is_set(systemd, unit, "Service.ExecStopPost"));
}

/* For a list of commands such as Service.ExecStop, systemd_get returns the status with which each has ended. */
static bool has_failed_command(struct systemd *systemd, const char *unit, const char *property)
{
        _cleanup_free_ char *statuses = systemd_get(systemd, unit, property);

        FOREACH_LINE(status, statuses)
                if (strtol(status, NULL, 10) != 0)
                        return true;
        return false;
}

/* Returns true if the unit has become active since its last start began. */
static bool has_completed_last_start(struct systemd *systemd, const char *unit)
{
        const uint64_t active_at_us = unit_get_number(systemd, unit, "ActiveEnterTimestampMonotonic");
        const uint64_t begun_at_us = unit_get_number(systemd, unit, "InactiveExitTimestampMonotonic");

        return active_at_us >= begun_at_us;
}

/* systemd does not say whether the start, the daemon or the stop has failed. So this rules out the first two. */
bool unit_stop_has_failed(struct systemd *systemd, const char *unit)
{
        if (!unit_has(systemd, unit, "ActiveState", "failed") || !unit_stops_by_command(systemd, unit))
                return false;
        if (!has_completed_last_start(systemd, unit))
                return false;
        /* The unit has no daemon, or its daemon has ended well. So only a stop command can have failed. */
        if (unit_has_type(systemd, unit, "oneshot") || unit_get_number(systemd, unit, "Service.ExecMainStatus") == 0)
                return true;
        /* A daemon's status does not tell a crash from the SIGTERM of a stop. So ask how the commands have ended. */
        if (has_failed_command(systemd, unit, "Service.ExecStop") ||
            has_failed_command(systemd, unit, "Service.ExecStopPost"))
                return true;
        /* systemd forgets those statuses at a reload. But if the unit has failed by an exit status, although a signal
         * has ended the daemon, then that status was a command's. */
        return unit_has(systemd, unit, "Service.Result", "exit-code") &&
               unit_get_number(systemd, unit, "Service.ExecMainCode") != CLD_EXITED;
}

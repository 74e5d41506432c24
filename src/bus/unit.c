/* unit.c - common questions about one unit, built on systemd_get, and the record of how its runs end. systemd.h
 * declares them. */
#include <signal.h>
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

uint64_t unit_get_active_at_ms(struct systemd *systemd, const char *unit)
{
        return unit_get_number(systemd, unit, "ActiveEnterTimestampMonotonic") / 1000;
}

uint64_t unit_get_off_at_ms(struct systemd *systemd, const char *unit)
{
        return unit_get_number(systemd, unit, "InactiveEnterTimestampMonotonic") / 1000;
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

/* For a list of commands such as Service.ExecStop, systemd_get returns the status with which each has ended. */
static bool has_failed_command(struct systemd *systemd, const char *unit, const char *property)
{
        _cleanup_free_ char *statuses = systemd_get(systemd, unit, property);

        FOREACH_LINE(status, statuses)
                if (strtol(status, NULL, 10) != 0)
                        return true;
        return false;
}

bool unit_stop_has_failed(struct systemd *systemd, const char *unit)
{
        if (!unit_has(systemd, unit, "ActiveState", "failed") || !unit_stops_by_command(systemd, unit))
                return false;
        /* If the unit has not become active since its last start began, then the start has failed, and not the stop. */
        if (unit_get_number(systemd, unit, "ActiveEnterTimestampMonotonic") <
            unit_get_number(systemd, unit, "InactiveExitTimestampMonotonic"))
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

/* Records how a run of the unit has ended. An end that somebody has asked for is no crash (SAFETY.md O18).
 *
 * That takes several D-Bus signals, so the facts are collected in signals->coming:
 * 1. A start clears them.
 * 2. When the unit ceases to be active, this judges whether somebody has asked for the end. It cannot wait, because a
 *    later job or timeout is only an effect of the end.
 * 3. When the unit has failed, or waits for its restart (also after a clean exit), the end is complete.
 *    It is copied to signals->last, which systemd_follow returns.
 *
 * "phase" is the new phase, and signals->phase still has the previous one. */
void unit_note_phase(struct unit_signals *signals, enum unit_phase phase)
{
        struct unit_end *end = &signals->coming;

        /* Only the first signal of a phase counts. systemd 257 resets the result while the unit still waits for its
         * restart, so a later signal would hide the failure. */
        if (phase == signals->phase)
                return;
        if (phase == UNIT_STARTING || phase == UNIT_ACTIVE) {
                *end = (struct unit_end){ 0 };
        } else if (signals->phase == UNIT_ACTIVE) {
                const bool was_stopped_by_job = signals->job != 0 && strcmp(signals->result, "success") == 0;
                const bool has_reached_runtime_max = signals->job == 0 && strcmp(signals->result, "timeout") == 0;

                end->is_expected = was_stopped_by_job || has_reached_runtime_max;
                end->run_ms = (signals->changed_us - signals->active_us) / 1000;
        }
        signals->phase = phase;
        if (phase != UNIT_RESTARTS && phase != UNIT_FAILED)
                return;
        end->is_expected = end->is_expected || strcmp(signals->result, "success") == 0;
        end->ended_ms = signals->changed_us / 1000;
        (void)strcpy(end->status, signals->result);
        if (signals->status != 0)
                (void)sprintf(end->status, "%s %d", signals->code == CLD_EXITED ? "status" : "signal", signals->status);
        signals->last = *end;
}

#include "bound_stop.h"

#include <signal.h>

#include "base/text.h"
#include "format/hold_unit.h"
#include "service/processes.h"

static bool is_mount_or_swap(const char *name)
{
        return unit_is_kind(name, ".mount") || unit_is_kind(name, ".swap");
}

bool bound_is_address(const struct bound_unit *unit)
{
        return text_after(unit->name, "dlock-address@");
}

bool bound_is_disk(const struct bound_unit *unit)
{
        return text_after(unit->name, DISK_UNIT_PREFIX);
}

static bool has_processes(const struct bound_unit *unit)
{
        return processes_exist(unit->cgroup, /* except_session= */ 0);
}

static bool is_alive(const struct bound_unit *unit, bool looked)
{
        if (has_processes(unit))
                return true;
        if (looked)
                return unit->active || unit->stop_failed;
        /* systemd has not answered. These units can be active without a process, so nothing proves that they have
         * stopped. */
        return unit->by_command || is_mount_or_swap(unit->name);
}

/* The hold tells people which unit delays the stop, so this chooses the likeliest cause among those that are alive:
 *
 * 1. a unit whose stop has begun, unless it is the guard,
 * 2. an ordinary unit,
 * 3. the guard, which may only be waiting for a busy mount,
 * 4. the address, which begins its stop after all others. */
const struct bound_unit *bound_first_alive(const struct bound *bound, bool looked)
{
        const struct bound_unit *ordinary = NULL, *guard = NULL, *address = NULL;

        for (size_t i = 0; i < bound->list.count; i++) {
                const struct bound_unit *unit = bound->list.units + i;

                if (!is_alive(unit, looked))
                        continue;
                if (bound_is_disk(unit))
                        guard = unit;
                else if (unit->stop_has_begun)
                        return unit;
                else if (bound_is_address(unit))
                        address = unit;
                else if (!ordinary)
                        ordinary = unit;
        }
        if (ordinary)
                return ordinary;
        if (guard)
                return guard;
        return address;
}

bool bound_only_commands_left(const struct bound *bound)
{
        for (size_t i = 0; i < bound->list.count; i++) {
                const struct bound_unit *unit = bound->list.units + i;

                /* This host must not wait for the lock again while it has the old file system (ADD-ONS.md V15). */
                if ((bound_is_disk(unit) || is_mount_or_swap(unit->name)) && unit->active)
                        return false;
                if (!unit->is_spared && (unit->active || has_processes(unit)))
                        return false;
        }
        return true;
}

bool bound_may_kill(const struct bound_unit *unit)
{
        return !unit->is_spared;
}

static void end_unit_now(struct bound *bound, const struct bound_unit *unit)
{
        /* These two are spared, but this signal makes them kill the users of the disks, and the runs of jobs, now. */
        if (bound_is_disk(unit) || text_after(unit->name, RUNS_UNIT_PREFIX))
                processes_signal(unit->cgroup, DISK_UNIT_HURRY);
        if (!bound_may_kill(unit))
                return;
        if (!bound_is_address(unit)) {
                processes_kill(unit->cgroup);
        } else if (!bound->address_got_sigterm) {
                /* SIGTERM lets dlock-address@ remove its addresses. After SIGKILL they would stay until their lifetime
                 * ends, and another host might have them before that. */
                processes_signal(unit->cgroup, SIGTERM);
                bound->address_got_sigterm = true;
        }
}

void bound_kill_all(struct bound *bound)
{
        for (size_t i = 0; i < bound->list.count; i++)
                end_unit_now(bound, &bound->list.units[i]);
}

void bound_kill_leftovers(const struct bound *bound)
{
        for (size_t i = 0; i < bound->list.count; i++) {
                const struct bound_unit *unit = &bound->list.units[i];

                if (!unit->active && bound_may_kill(unit) && !bound_is_address(unit))
                        processes_kill(unit->cgroup);
        }
}

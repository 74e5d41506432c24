#include "spare.h"

#include "service/processes.h"

/* Returns true if the service has no processes except those of the command that systemd is running for it. systemd
 * gives each command its own session (setsid(2)), whose id is ControlPID. If the command changes during the search, the
 * search is repeated. */
static bool runs_at_most_command(struct systemd *systemd, const struct bound_unit *unit)
{
        for (;;) {
                const uint64_t ignored_session = unit_get_number(systemd, unit->name, "Service.ControlPID");
                const bool has_other_process = processes_exist(unit->cgroup, (pid_t)ignored_session);

                if (systemd->error || ignored_session == unit_get_number(systemd, unit->name, "Service.ControlPID"))
                        return !has_other_process;
        }
}

bool spare_applies_to_mount(struct systemd *systemd, const struct bound_unit *unit, bool was_spared)
{
        /* It is safe to kill mount(8). */
        if (unit_has(systemd, unit->name, "ActiveState", "activating"))
                return false;
        /* If the mount has had no daemon so far, a process that appears now is umount(8). */
        return was_spared || !processes_exist(unit->cgroup, 0);
}

bool spare_applies_to_service(struct systemd *systemd, const struct bound_unit *unit, bool was_spared)
{
        /* A main process is a daemon. Even a spared unit can get one, if it is restarted. */
        if (unit_get_number(systemd, unit->name, "Service.MainPID") != 0)
                return false;
        /* No new daemon appears during the stop, so a spared unit stays spared. */
        if (unit->stop_has_begun)
                return was_spared || runs_at_most_command(systemd, unit);
        /* The start script has ended. Any process that it has left behind is a daemon. */
        if (unit_has(systemd, unit->name, "SubState", "exited"))
                return runs_at_most_command(systemd, unit);
        /* The unit is reloading or starting. A reload changes nothing, and a start is never spared. */
        return was_spared && unit_has(systemd, unit->name, "ActiveState", "reloading");
}

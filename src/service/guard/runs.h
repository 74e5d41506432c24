/* runs.h - the stop command of dlock-runs@NAME, which keeps the disks of a service mounted until the runs of its jobs
 * have ended (ADD-ONS.md L48).
 *
 * A backup that lost its disk would see an empty directory, and might still succeed. Each mount of the group is ordered
 * before this unit, so systemd unmounts it only after this command. A run stops by itself (dlockctl/run/tie.h). This
 * command kills only one that has not, or all of them if the lease is about to end. */
#pragma once

/* Returns when no run of this service is left, or a few seconds after they got SIGKILL. If the lease is about to end,
 * it returns within half a second, because any user can pretend to be a run that cannot be killed. */
void runs_see_off(const char *service);

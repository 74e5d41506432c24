/* processes.h - finds and signals the processes of a unit, through its cgroup and all cgroups below that.
 *
 * The functions read /sys/fs/cgroup, so they work even if systemd hangs. The parameter cgroup is a path such as
 * "/system.slice/nginx.service". If it is NULL or does not exist, there are no processes. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#define CGROUP_MOUNT "/sys/fs/cgroup"

/* Returns true if the cgroup has a process outside the session except_session. This is a session in the sense of
 * setsid(2), and not a session of dlock. If except_session is 0, all processes count. It also returns true if a
 * cgroup cannot be read. */
bool processes_exist(const char *cgroup, pid_t except_session);
/* Sends the signal with this number once to each process, however many there are (ADD-ONS.md V22). */
void processes_signal(const char *cgroup, int number);
/* Sends SIGKILL to the processes of the cgroup. It repeats that, to catch processes that are forked meanwhile. */
void processes_kill(const char *cgroup);

/* Returns true if the program of the process is called dlockctl, also after an upgrade has replaced that file. */
bool process_is_dlockctl(pid_t pid);

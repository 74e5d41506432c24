/* processes.h - the processes of a unit, from its cgroup and all below it. This works even if systemd hangs.
 *
 * cgroup is a path below the root of cgroups. It may be NULL, or not exist. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

/* Processes of this session do not count. 0: all count. */
bool processes_exist(const char *cgroup, pid_t except_session);
/* Sends the signal once. */
void processes_signal(const char *cgroup, int number);
/* Sends SIGKILL, also to processes that appear meanwhile. */
void processes_kill(const char *cgroup);

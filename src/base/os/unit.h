/* unit.h - finds the systemd unit of a process by its cgroup. It proves nothing: a cgroup may have any name. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "base/limits.h"

/* Finds the systemd unit in a line of /proc/PID/cgroup. Units can be nested, and the innermost one counts: a user's
 * service runs inside the service of the user's manager. False: the line names no service and no scope. */
bool unit_parse(const char *line, char unit[LIMIT_UNIT_BYTES + 1]);
/* pid 0: this process. False: it has none, or that cannot be seen. */
bool unit_find(pid_t pid, char unit[LIMIT_UNIT_BYTES + 1]);

/* watched.h - lists the units that the supervisor looks at, with their phases.
 *
 * The group has all units that may run only on the host with the lock. The "watched" units are those that must also
 * keep running there, so the supervisor restarts them. Mounts and oneshot tasks that they pull in are not watched. */
#pragma once

#include "group.h"
#include "supervisor.h"

struct units {
        struct unit all[2 * GROUP_MAX];
        size_t count;
};

/* Lists the group. The hold comes first, followed by the units that have its gate. */
void watched_read_group(const struct supervisor *supervisor, struct units *ret_group);
/* Lists the watched units: first the service, then its address if it has one, and then the other units that the
 * supervisor starts. */
void watched_read(const struct supervisor *supervisor, const struct units *group, struct units *ret_watched);
/* Returns true if the service runs at least in part. For that, the service and its address must have been active for a
 * few seconds, and so must at least one unit that does real work. */
bool watched_run_in_part(const struct supervisor *supervisor, const struct units *watched, uint64_t now_ms);

/* watched.h - lists the units that the supervisor looks at, with their phases.
 *
 * The "group" has all units that may run only on the host with the lock. The "watched" units are those that must also
 * keep running there, so the supervisor restarts them. A mount or a oneshot task is not watched just because a watched
 * unit depends on it. */
#pragma once

#include "group.h"
#include "supervisor.h"

struct units {
        struct unit all[2 * GROUP_MAX];
        size_t count;
};

/* Lists the group. The hold unit comes first. The units that systemd stops together with the hold unit follow. */
void watched_read_group(const struct supervisor *supervisor, struct units *ret_group);
/* Lists the watched units. The service comes first, and its address unit (dlock-address@) second, if it has one. Three
 * kinds of unit follow: parts of the service that it wants or requires, enabled members of the group, and members that
 * a watched unit pulls in. The last two kinds exclude oneshot tasks, and the last one also excludes mounts. The
 * parameter group is the result of watched_read_group. */
void watched_read(const struct supervisor *supervisor, const struct units *group, struct units *ret_watched);
/* Returns true if the service runs at least in part. For that, the service and its address unit must have been active
 * for a few seconds. At least one watched unit that does real work must have been active that long too. It may be the
 * service itself, but not the address unit. A unit that only pulls in others, such as openvpn.service, does no real
 * work. */
bool watched_run_in_part(const struct supervisor *supervisor, const struct units *watched, uint64_t now_ms);

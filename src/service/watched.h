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
/* Lists the watched units: first the service, then its address if it has one, and then the other units that the
 * supervisor starts. */
void watched_read(const struct supervisor *supervisor, const struct units *group, struct units *ret_watched);
/* Returns true if the service runs at least in part. For that, the service and its address must have been active for a
 * few seconds. So must at least one watched unit that does real work. A unit that only pulls in others, such as
 * openvpn.service, does no real work. */
bool watched_run_in_part(const struct supervisor *supervisor, const struct units *watched, uint64_t now_ms);

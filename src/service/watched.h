/* watched.h - lists the units that the supervisor looks at, with their phases.
 *
 * The "group" has all units that may run only on the host with the lock. The "watched" units are those that must also
 * keep running there, so the supervisor restarts them. A mount or a oneshot task is not watched just because a watched
 * unit depends on it. */
#pragma once

#include "supervisor.h"

struct units {
        struct unit all[2 * GROUP_MAX];
        size_t count;
};

/* Lists the group. The hold unit comes first. The units that systemd stops together with the hold unit follow. */
void watched_read_group(const struct supervisor *supervisor, struct units *ret_group);
/* Lists the watched units. The parameter group is the result of watched_read_group.
 *
 * The list has these units, in this order:
 * - The service.
 * - Its address unit (dlock-address@), if it has one.
 * - Units that have PartOf= the service, if the service also wants or requires them.
 * - Enabled members of the group, except oneshot tasks.
 * - Members of the group that a watched unit pulls in, except oneshot tasks and mounts. */
void watched_read(const struct supervisor *supervisor, const struct units *group, struct units *ret_watched);
/* Returns true if the service runs at least in part. A unit counts as running here when it has been active for a few
 * seconds.
 *
 * The service must run, and so must its address unit, if it has one. That is not enough, because a service such as
 * openvpn.service only pulls in other units. So at least one watched unit that does real work must run too. That unit
 * may be the service itself, but not the address unit. */
bool watched_run_in_part(const struct supervisor *supervisor, const struct units *watched, uint64_t now_ms);

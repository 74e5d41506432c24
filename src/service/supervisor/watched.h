/* watched.h - lists the units that the supervisor looks at, with their phases.
 *
 * The "group" has all units that may run only on the host with the lock. The "watched" units are those that must also
 * keep running there, so the supervisor restarts them. A mount or a oneshot task is not watched just because a watched
 * unit depends on it. Nor is a unit that only depends on the service: a broken application must not stop or move its
 * healthy database (ADD-ONS.md V5). */
#pragma once

#include "service/group.h"

#define UNITS_MAX (2 * GROUP_MAX)

/* The names of the units that the service NAME has on each host. */
struct service_units {
        char service[UNIT_NAME_BYTES]; /* NAME.service */
        char hold[UNIT_NAME_BYTES];    /* the "hold unit", which is active while this host has the service's lock */
        char address[UNIT_NAME_BYTES]; /* the "address unit", which keeps the service's floating IP addresses */
        bool has_address;              /* the service has such addresses, so the address unit is in use */
};

struct units {
        struct unit all[UNITS_MAX];
        size_t count;
};

bool units_have(const struct units *units, const char *name);

/* The places of two units in the list from watched_read(). The second applies only with has_address. */
enum { WATCHED_SERVICE, WATCHED_ADDRESS };

/* The hold unit and the group, as they were at one moment. */
struct group_snapshot {
        struct unit hold;
        struct units members; /* the units that systemd stops together with the hold unit */
};

/* The results of these functions are valid only if systemd->error is 0 afterwards. */

void watched_read_group(struct systemd *systemd, const struct service_units *names, struct group_snapshot *ret_group);
/* Lists the watched units. The members are those from watched_read_group().
 *
 * The list has these units, in this order:
 * - The service.
 * - Its address unit (dlock-address@), if it has one.
 * - Units that have PartOf= the service, if the service also wants or requires them.
 * - Enabled members of the group that have PartOf= a watched unit, except oneshot tasks.
 * - Members of the group that a watched unit pulls in, except oneshot tasks and mounts. */
void watched_read(struct systemd *systemd, const struct service_units *names, const struct units *members,
                  struct units *ret_watched);
/* Returns true if the service runs at least in part. A unit counts as running here when it has been active for a few
 * seconds.
 *
 * The service must run, and so must its address unit, if it has one. That is not enough, because a service such as
 * openvpn.service only pulls in other units. So at least one watched unit that does real work must run too. That unit
 * may be the service itself, but not the address unit. */
bool watched_run_in_part(struct systemd *systemd, const struct service_units *names, const struct units *watched,
                         uint64_t now_ms);

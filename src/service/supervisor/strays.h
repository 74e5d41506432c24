/* strays.h - keeps the units of a service stopped on a host that must not run it (ADD-ONS.md V3).
 *
 * A service may run only on the host whose "hold unit" has its lock. Each other host is a "standby". A start condition
 * normally keeps the units of the service, its "group", from starting there. A "stray" is a unit that runs all the
 * same. That can happen in two ways: systemd 252 does not stop the group when somebody restarts the hold unit, and
 * mount(8) ignores start conditions.
 *
 * No function here waits for a unit. If a call to systemd fails, systemd->error is set, and the later calls do nothing.
 * The supervisor repeats everything about once a second. */
#pragma once

#include "watched.h"

/* The caller sets the first two fields, and zeroes the others. */
struct strays {
        struct systemd *systemd;
        const struct service_units *names;
        uint64_t logged_at_ms;        /* when the stop of a stray was last logged; 0: never */
        uint64_t unmount_tried_at_ms; /* when a mount was last stopped; 0: never */
};

/* Stops the members that run, and resets those that have failed. A unit whose stop has failed is left to a person.
 * failed_to_stop is the one that is known so far, or "" (bad_stops.h). */
void strays_stop_all(struct strays *strays, const struct group_snapshot *group, const char *failed_to_stop,
                     uint64_t now_ms);

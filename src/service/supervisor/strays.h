/* strays.h - keeps the units of a service stopped on a host that must not run it (SAFETY.md V3).
 *
 * A service may run only on the host whose "hold unit" has its lock. Each other host is a "standby". A start condition
 * normally keeps the units of the service, its "group", from starting there. A "stray" is a unit that runs all the
 * same. That can happen in two ways: systemd 252 does not stop the group when somebody restarts the hold unit, and
 * mount(8) ignores start conditions.
 *
 * A unit whose stop command has failed may have left something behind, such as a network interface. A person must clean
 * up after it, so such a unit is reported, and never reset (SAFETY.md V10).
 *
 * No function here waits for a unit. If a call to systemd fails, systemd->error is set, and the later calls do nothing.
 * The supervisor repeats everything about once a second. */
#pragma once

#include "watched.h"

/* The caller sets the first two fields, and zeroes the others. */
struct strays {
        struct systemd *systemd;
        const struct service_units *names;
        uint64_t logged_at_ms;                /* when the stop of a stray was last logged; 0: never */
        uint64_t unmount_tried_at_ms;         /* when a mount was last stopped; 0: never */
        char failed_to_stop[UNIT_NAME_BYTES]; /* a unit whose stop has failed; "": none */
};

/* Units that may be in effect here while another host has the service. Each is a name in the snapshot, or "". */
struct bad_stops {
        const char *failed; /* its stop has failed */
        const char *stray;  /* it still runs, although the hold unit has finished stopping */
        const char *late;   /* it is such a stray, and only its stop command can end it */
};

/* Does the work of a standby: stops the strays, resets failed units, and cancels the start job of the hold unit. */
void strays_tidy_standby(struct strays *strays, const struct group_snapshot *group, uint64_t now_ms);
/* Stops or resets all members of the group, on a host that has the lock but is unfit to run them. */
void strays_stop_all(struct strays *strays, const struct units *members, uint64_t now_ms);
/* Resets the unit if it has failed, unless it was its stop that failed. */
void strays_reset_failure(const struct strays *strays, const struct unit *unit);
/* Call this on the host with the lock too. The result is valid only if systemd->error is 0. */
struct bad_stops strays_find_bad_stops(struct strays *strays, const struct group_snapshot *group);

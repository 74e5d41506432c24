/* bad_stops.h - finds the units of a service that may still be in effect on a host without its lock (ADD-ONS.md V10).
 *
 * A unit whose stop command has failed may have left something behind, such as a network interface. A person must clean
 * up after it, so such a unit is reported, and never reset.
 *
 * systemd may forget a failed stop. For example, the next start may fail because the stop did not clean up, and systemd
 * then reports only that. So the caller remembers the unit from the last result, and passes it as "known". */
#pragma once

#include "watched.h"

/* Units that may be in effect here while another host has the service. Each is a name in the snapshot, or "". */
struct bad_stops {
        const char *failed; /* its stop has failed */
        const char *stray;  /* it still runs, although the hold unit has finished stopping */
        const char *late;   /* it is such a stray, and only its stop command can end it */
};

/* The result is valid only if systemd->error is 0. */
struct bad_stops bad_stops_find(struct systemd *systemd, const struct group_snapshot *group, const char *known);
/* Resets the unit if it has failed, unless it was its stop that failed. */
void bad_stops_reset_if_harmless(struct systemd *systemd, const struct unit *unit, const char *known);

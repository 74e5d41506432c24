/* wait_report.h - tells people why "dlockctl hold" has not got its lock yet.
 *
 * They learn of it in two ways. systemd shows the reason as the status of the hold's unit. And if a fault keeps the
 * hold out of the lock's queue, this host could not take the service over. The cluster sees only the hosts in the
 * queue, so the host itself reports that fault as a trouble (trouble/report.h). */
#pragma once

#include "dlockctl/lease/lease.h"

/* The caller sets the first three fields, and zeroes the others. */
struct wait_report {
        const char *lock;
        const char *unit; /* the unit of the hold; NULL: it has none, and reports no trouble */
        int systemd;      /* the socket for notify() */

        char status[WAITING_TEXT_BYTES]; /* the last reason that systemd has got */
        uint64_t request_id;             /* the last request for the lock */
        uint64_t undelayed_since_ms;     /* since when nothing has delayed that request */
};

/* Call this regularly while a request for the lock is under way. */
void wait_report_update(struct wait_report *report, const struct lease *lease);
/* Says why a try has failed, from lease->code and lease->text. The same reason is printed only once, except after a
 * timeout. */
void wait_report_failure(struct wait_report *report, struct lease *lease);
/* Reports a fault, which shows once the trouble has lasted for a minute. If "fault" is NULL, the trouble ends. */
void wait_report_set_fault(const struct wait_report *report, const char *fault);

/* ended.h - reports a system service that dlock-disk has ended, until it runs again (ADD-ONS.md V24).
 *
 * A trouble lasts only as long as the process that reports it. So dlock-disk starts the unit dlock-ended@NAME for each
 * service in which it has signalled a process. That unit outlasts "service remove", and its stop dismisses the report.
 */
#pragma once

#include "users.h"

void ended_start_units(struct systemd *systemd, const struct users *users);
/* The main function of such a unit. */
void ended_report(struct systemd *systemd, const char *service);

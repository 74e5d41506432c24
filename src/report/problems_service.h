/* problems_service.h - decides whether a service needs a person. Each service has at most one problem, its worst.
 *
 * A service runs on the host that holds its lock, and the other hosts wait for that lock. If it fails on the holder, it
 * moves to the next one. Two inputs describe it:
 *
 * - A struct service is the present. It has the holders and the waiters, each with the state that it reports.
 * - A struct service_outage is the past. Its "downtime" sums up when the service was down lately. Less than five
 *   minutes out of ten are tolerable.
 *
 * A holder is "bad" if clients cannot use the service there. A service is "well" if it has holders, and none is bad.
 *
 * The "alarm" reads the list of problems every five minutes, and mails what has begun or ended. It does not yet send a
 * problem with may_heal. For a service without a problem, a "verdict" tells it whether an earlier one is over. */
#pragma once

#include "report/outage.h"
#include "report/problems.h"

/* Adds one problem or one verdict to the list. "outage" has the history of the lock up to its last entry. */
void problems_find_service(struct problems *problems, const struct service *service, struct service_outage outage);

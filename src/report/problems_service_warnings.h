/* problems_service_warnings.h - joins what the hosts of a service warn of with the judgement of its health.
 *
 * A "warning" is a fault of one host, such as a missing unit or a stop that has failed. It can last for weeks while the
 * service runs on another host. A service has only one problem, so that problem must not hide an outage behind a
 * warning, or a danger behind an outage (ADD-ONS.md N7). */
#pragma once

#include "report/problems_service_now.h"

/* "health" is the judgement without the warnings. It is returned unchanged if there are none. */
struct service_judgement problems_join_warnings(const struct service *service, struct service_judgement health);

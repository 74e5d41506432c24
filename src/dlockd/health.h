/* health.h - a node asks itself whether its clients can get a lock, and whether they could after a failure (O14, O15).
 *
 * The others see whether it is there. It reports what only it can see, as troubles of its host. */
#pragma once

#include "dlockd/daemon.h"

/* Begins and ends the reports. Once a second. */
void health_check(const struct daemon *daemon);

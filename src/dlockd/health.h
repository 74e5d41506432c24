/* health.h - a node checks itself for faults that keep its clients from getting locks. Some faults do that at once
 * (O14), and others only after the leader has changed (O15).
 *
 * Other nodes only see whether this node answers. Only the node itself can see that it has too many connections, does
 * not catch up, or listens on a wrong address. It reports these faults as troubles of its host. */
#pragma once

#include "dlockd/daemon.h"

/* Runs all checks, and begins or ends their reports. Call it once a second. */
void health_check(const struct daemon *daemon);

/* health.h - a node checks itself for faults that keep its clients from getting locks. Some faults do that at once
 * (O14), and others only after the leader has changed (O15).
 *
 * A node may have too many connections, fail to catch up, or listen on a wrong address. It can still answer the other
 * nodes then, so it must report these faults itself, as troubles of its host. */
#pragma once

#include "dlockd/daemon.h"

/* Runs all checks, and begins or ends their reports. Call it once a second. */
void health_check(const struct daemon *daemon);

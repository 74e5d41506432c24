/* health.h - a node checks whether its clients can get a lock, now (O14) and after a change of the leader (O15).
 *
 * Other nodes only see whether this node answers. It alone can see that it has too many connections, does not catch up,
 * or listens on a wrong address. It reports these faults as troubles of its host. */
#pragma once

#include "dlockd/daemon.h"

/* Runs all checks, and begins or ends their reports. Call it once a second. */
void health_check(const struct daemon *daemon);

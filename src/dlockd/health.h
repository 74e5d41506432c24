/* health.h - a node checks itself for faults that keep its clients from getting locks.
 *
 * With too many connections, or with a log that does not catch up, clients fail at once (SAFETY.md O14). A node that
 * listens on a wrong address has only the links that it dials itself. Its clients may fail only after a change of
 * leader (SAFETY.md O15).
 *
 * In all three cases the node still answers the other nodes, so it looks healthy to them. It must therefore report
 * these faults itself, as troubles of its host. */
#pragma once

#include "dlockd/daemon.h"

/* Runs all checks, and begins or ends their reports. Call it once a second. */
void health_check(const struct daemon *daemon);

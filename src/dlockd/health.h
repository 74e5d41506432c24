/* health.h - a node checks itself for faults that keep its clients from getting locks.
 *
 * With too many connections, or with a log that does not catch up, clients fail at once (ADD-ONS.md O14). A node that
 * listens on a wrong address has only the links that it dials itself. Its clients may fail only after a change of
 * leader (ADD-ONS.md O15).
 *
 * In all three cases the node still answers the other nodes, so it looks healthy to them. It must therefore report
 * these faults itself, as troubles of its host. */
#pragma once

#include <stdint.h>

struct daemon;

/* Zero it before its first use. */
struct health {
        /* A committed index of the log, which this node must apply in time. It stays fixed until the node has applied
         * it, and then moves to the newest commit. So a busy node that always lags a little is not reported. */
        uint64_t goal_index;
};

/* Runs all checks, and begins or ends their reports. Call it once a second. */
void health_check(struct health *health, const struct daemon *daemon);

/* absence.h - measures for how long each member has been absent.
 *
 * The voters tell each other how long a voter has been absent (replica/reach.h), so for a voter this module only
 * returns that time.
 *
 * A member without a vote is absent while it has no link to the leader, or does not answer the leader. Each node
 * measures the absence of such a member by itself, and counts from zero when it restarts. So the reported time may be
 * too short. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct daemon;

/* The members that were absent at the last check. since_ms is when this node first found the member absent, and
 * next_look_at_ms is the time of the next check. Both are on the clock of daemon->now. */
struct absences {
        struct {
                uint64_t node, since_ms;
        } all[LIMIT_MEMBERS];
        size_t count;
        uint64_t next_look_at_ms;
};

/* Call it regularly. It updates daemon->absences if the next check is due. */
void absence_tick(struct daemon *daemon);
/* Returns for how long this member has been absent, or 0 if it is present. */
uint64_t absence_ms(const struct daemon *daemon, uint64_t node);
/* Returns true if this node leads, and the given node is a learner that has not answered for five election timeouts. An
 * open link proves nothing, because the kernel keeps the connections of a stopped process open. */
bool absence_is_silent(const struct daemon *daemon, uint64_t node);

/* absence.h - since when this node has missed each member.
 *
 * The voters tell each other how long a voter has been absent (replica/reach.h). Another member is absent while
 * it has no link to the leader, or does not answer it. Each node counts that time by itself, and begins again after a
 * restart. So it may tell too short a time, but never too long a one. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct daemon;

struct absences {
        struct {
                uint64_t node, since_ms;
        } all[LIMIT_MEMBERS];
        size_t count;
        uint64_t next_look_ms;
};

void absence_tick(struct daemon *daemon);
/* For how long this member has been absent. 0: it is not. */
uint64_t absence_ms(const struct daemon *daemon, uint64_t node);
/* This node leads, and that learner has not answered it for long. The kernel keeps the links of a stopped process. */
bool absence_is_silent(const struct daemon *daemon, uint64_t node);

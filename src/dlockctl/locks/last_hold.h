/* last_hold.h - the last hold of a free lock, as the log tells it. */
#pragma once

#include "dlockctl/tool.h"

struct last_hold {
        uint64_t token;
        char client[DLOCK_CLIENT_MAX + 1];     /* "": not known */
        char user[80], host[80];               /* "": not known */
        uint64_t since_wall_ms, until_wall_ms; /* 0: not known */
};

/* index is a recent index of the log, near which the search begins. False: the log has no hold of this lock. */
bool last_hold_find(const struct tool *tool, const char *lock, uint64_t index, struct last_hold *ret_hold);

/* watched.h - the units that the supervisor looks at, with their phases. */
#pragma once

#include "group.h"
#include "supervisor.h"

struct units {
        struct unit all[2 * GROUP_MAX];
        size_t count;
};

/* The hold, and then the units that have its gate. */
void watched_read_group(const struct supervisor *supervisor, struct units *ret_group);
/* The units that must keep running: the service, its address, and then the other units that the supervisor starts. */
void watched_read(const struct supervisor *supervisor, const struct units *group, struct units *ret_watched);
/* The service and its address are active, and at least one unit does real work. */
bool watched_run_in_part(const struct supervisor *supervisor, const struct units *watched, uint64_t now_ms);

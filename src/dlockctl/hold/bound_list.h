/* bound_list.h - a list of the units that must stop before a lock is released (bound.h). */
#pragma once

#include "bound_unit.h"

/* It begins as all zero, and owns its units with their cgroups. */
struct bound_list {
        struct bound_unit *units;
        size_t count;
};

/* Adds a unit as active. cgroup may be "". Returns NULL for an invalid name or cgroup. The units move when the next one
 * is added. */
struct bound_unit *bound_list_add(struct bound_list *list, const char *name, const char *cgroup);
const struct bound_unit *bound_list_find(const struct bound_list *list, const char *name);
void bound_list_done(struct bound_list *list);

#include "bound_list.h"

#include <string.h>

#include "base/alloc.h"

static bool is_unit_name(const char *name)
{
        size_t length = strlen(name);

        return length > 0 && length < UNIT_NAME_BYTES &&
               strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.\\@") == length;
}

struct bound_unit *bound_list_add(struct bound_list *list, const char *name, const char *cgroup)
{
        const bool has_cgroup = cgroup[0] != '\0';

        if (!is_unit_name(name) || (has_cgroup && !bound_unit_is_safe_cgroup(cgroup)))
                return NULL;
        list->units = alloc_resized(list->units, list->count + 1, sizeof(*list->units));

        struct bound_unit *unit = &list->units[list->count++];

        *unit = (struct bound_unit){ .active = true };
        if (has_cgroup)
                unit->cgroup = alloc_text(cgroup, strlen(cgroup));
        (void)strcpy(unit->name, name);
        return unit;
}

const struct bound_unit *bound_list_find(const struct bound_list *list, const char *name)
{
        for (size_t i = 0; i < list->count; i++)
                if (strcmp(list->units[i].name, name) == 0)
                        return &list->units[i];
        return NULL;
}

void bound_list_done(struct bound_list *list)
{
        for (size_t i = 0; i < list->count; i++)
                free(list->units[i].cgroup);
        free(list->units);
}

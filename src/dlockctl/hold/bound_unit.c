#include "bound_unit.h"

#include <string.h>

#include "base/alloc.h"
#include "base/phrase.h"
#include "base/text.h"
#include "service/group.h"
#include "spare.h"

#define CGROUP_MAX 4095 /* bytes of its path */

/* The kinds of units that have processes, with the names of their properties. */
static const struct kind {
        const char *suffix, *cgroup, *slice, *stop_us;
} kinds[] = {
        { ".service", "Service.ControlGroup", "Service.Slice", "Service.TimeoutStopUSec" },
        { ".scope", "Scope.ControlGroup", "Scope.Slice", "Scope.TimeoutStopUSec" },
        { ".socket", "Socket.ControlGroup", "Socket.Slice", "Socket.TimeoutUSec" },
        { ".mount", "Mount.ControlGroup", "Mount.Slice", "Mount.TimeoutUSec" },
        { ".swap", "Swap.ControlGroup", "Swap.Slice", "Swap.TimeoutUSec" },
};

/* Returns NULL for a unit that never has processes, such as a target. */
static const struct kind *find_kind(const char *unit)
{
        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
                if (unit_is_kind(unit, kinds[i].suffix))
                        return &kinds[i];
        return NULL;
}

/* --- the state --- */

bool bound_unit_has_stop_begun(const char *active_state)
{
        return TEXT_IS_ONE_OF(active_state, "deactivating", "inactive", "failed");
}

/* Returns true if systemd wants to restart the unit, but can do so only when the other one is active. */
static bool restarts_after(struct systemd *systemd, const char *unit, const char *other)
{
        return text_after(unit_get(systemd, unit, "SubState"), "auto-restart") &&
               unit_has(systemd, unit, "BindsTo", other) && unit_has(systemd, unit, "After", other);
}

static void read_state(struct systemd *systemd, struct bound_unit *unit, const char *stopping_main)
{
        const char *state = unit_get(systemd, unit->name, "ActiveState");

        unit->stop_has_begun = bound_unit_has_stop_begun(state);
        unit->active = !TEXT_IS_ONE_OF(state, "inactive", "failed");
        /* A unit such as dlock-address@ may be due for a restart that waits for the next start of the main unit. If the
         * stop of the main unit waited for that unit, neither would go on. So the unit counts as inactive. */
        if (unit->active && stopping_main && restarts_after(systemd, unit->name, stopping_main))
                unit->active = false;
}

/* --- the cgroup --- */

bool bound_unit_is_safe_cgroup(const char *path)
{
        const bool is_below_root = path[0] == '/' && path[1] != '\0';

        if (!is_below_root || strlen(path) > CGROUP_MAX)
                return false;

        const bool leads_upwards = strstr(path, "/../") || strcmp(strrchr(path, '/'), "/..") == 0;

        return !leads_upwards && !strstr(path, "//") && !strchr(path, '\n');
}

/* Returns the cgroup that a unit will have. Each dash in its slice is a level, so "x.service" in "a-b.slice" gets
 * "/a.slice/a-b.slice/x.service". "-.slice" is the root. */
static const char *predict_cgroup(const char *unit, const char *slice)
{
        char *path = "";

        if (unit_is_kind(slice, ".slice") && strcmp(slice, "-.slice") != 0) {
                for (const char *dash = strchr(slice, '-'); dash; dash = strchr(dash + 1, '-'))
                        phrase_add(&path, "/%.*s.slice", (int)(dash - slice), slice);
                phrase_add(&path, "/%s", slice);
        }
        return phrase("%s/%s", path, unit);
}

static void read_cgroup(struct systemd *systemd, struct bound_unit *unit)
{
        const struct kind *kind = find_kind(unit->name);

        if (!kind)
                return;

        const char *path = unit_get(systemd, unit->name, kind->cgroup);

        if (path[0] == '\0')
                path = predict_cgroup(unit->name, unit_get(systemd, unit->name, kind->slice));
        unit->cgroup = alloc_text(path, strlen(path));
}

/* --- the stop --- */

/* At a daemon-reload, systemd forgets how the stop command has ended. So a failure from the last look (had_failed)
 * counts as long as the unit stays failed. */
static bool has_failed_to_stop(struct systemd *systemd, const struct bound_unit *unit, bool had_failed)
{
        return (had_failed && unit_has(systemd, unit->name, "ActiveState", "failed")) ||
               unit_stop_has_failed(systemd, unit->name);
}

static void read_stop(struct systemd *systemd, struct bound_unit *unit, const struct bound_unit *before)
{
        const struct kind *kind = find_kind(unit->name);
        const bool was_spared = before && before->is_spared;
        const bool had_failed = before && before->stop_failed;

        if (kind)
                unit->stop_us = unit_get_number(systemd, unit->name, kind->stop_us);
        unit->by_command = unit_stops_by_command(systemd, unit->name);

        if (unit->active && unit_is_kind(unit->name, ".mount"))
                unit->is_spared = spare_applies_to_mount(systemd, unit, was_spared);
        else if (unit->active && unit->by_command)
                unit->is_spared = spare_applies_to_service(systemd, unit, was_spared);
        else if (unit->by_command)
                unit->stop_failed = has_failed_to_stop(systemd, unit, had_failed);
}

bool bound_unit_read(struct systemd *systemd, struct bound_unit *unit, const struct bound_unit *before,
                     const char *stopping_main)
{
        read_state(systemd, unit, stopping_main);
        read_cgroup(systemd, unit);
        if (unit->cgroup && !bound_unit_is_safe_cgroup(unit->cgroup))
                return false;
        read_stop(systemd, unit, before);
        return true;
}

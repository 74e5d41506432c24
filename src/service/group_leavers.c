#include "group_leavers.h"

#include <string.h>

#include "base/phrase.h"
#include "gate.h"

/* The properties by which a unit makes itself a member. */
static const char *const ties[] = { "PartOf", "Requires", "BindsTo" };

static bool has_line(const char *lines, const char *line)
{
        return strstr(phrase("\n%s", lines), phrase("\n%s\n", line)) != nullptr;
}

/* Returns the unit itself or its template, whichever has the drop-in of the gate. Returns nullptr if neither has. */
static const char *find_gated(struct systemd *systemd, const char *unit)
{
        const char *at = strchr(unit, '@');

        if (unit_has(systemd, unit, "DropInPaths", gate_path(unit)))
                return unit;
        if (!at)
                return nullptr;

        const char *template_unit = phrase("%.*s@%s", (int)(at - unit), unit, strrchr(unit, '.'));
        return unit_has(systemd, unit, "DropInPaths", gate_path(template_unit)) ? template_unit : nullptr;
}

static bool has_mount_point(struct systemd *systemd, const struct group *group, const char *path)
{
        for (size_t i = 0; i < group->count; i++)
                if (unit_is_kind(group->members[i], ".mount") &&
                    unit_has(systemd, group->members[i], "Mount.Where", path))
                        return true;
        return false;
}

/* The gate asserts each mount point that the unit needed as a member. systemd does not say which drop-in has made an
 * assertion, so a unit with one of its own keeps its gate too. */
static bool may_have_lost_disk(struct systemd *systemd, const struct group *group, const char *unit)
{
        FOREACH_LINE(path, unit_get(systemd, unit, "Asserts"))
                if (!has_mount_point(systemd, group, path))
                        return true;
        return false;
}

/* "leavers" has the units that are known to have left. */
static bool is_still_tied(struct systemd *systemd, const char *unit, const char *leavers)
{
        for (size_t i = 0; i < ARRAY_SIZE(ties); i++)
                FOREACH_LINE(other, unit_get(systemd, unit, ties[i])) {
                        const bool has_gate = group_find_other_owner(systemd, other, /* ours= */ "") != nullptr;

                        if (!unit_has(systemd, other, "LoadState", "loaded") || (has_gate && !has_line(leavers, other)))
                                return true;
                }
        return false;
}

static bool shows_purpose(struct systemd *systemd, const struct group *group, const char *unit, const char *leavers)
{
        FOREACH_LINE(other, unit_get(systemd, unit, "Wants"))
                if (group_has(group, other))
                        return true;
        for (size_t i = 0; i < ARRAY_SIZE(ties); i++)
                FOREACH_LINE(other, unit_get(systemd, unit, ties[i]))
                        if (has_line(leavers, other))
                                return true;
        return unit_is_job(unit);
}

static bool has_left(struct systemd *systemd, const struct group *group, const char *unit, const char *leavers)
{
        if (group_has(group, unit) || unit_is_of_dlock(unit) || unit_is_kind(unit, ".mount"))
                return false;
        /* An administrator can bind a unit to the hold unit by hand, even one that has the gate of another service. */
        if (!find_gated(systemd, unit) || group_find_other_owner(systemd, unit, group->members[0]))
                return false;
        if (is_still_tied(systemd, unit, leavers) || may_have_lost_disk(systemd, group, unit))
                return false;
        return shows_purpose(systemd, group, unit, leavers);
}

char *group_list_leavers(struct systemd *systemd, const struct group *group)
{
        char *gated = phrase("%s", "");
        char *leavers = "";

        if (group->count == 0)
                return gated;

        /* This lists each loaded unit that has a gate. */
        const char *bound = unit_get(systemd, phrase(HOLD_UNIT_PREFIX "%s", group->members[0]), "PropagatesStopTo");

        for (bool has_grown = true; has_grown;) {
                has_grown = false;
                FOREACH_LINE(unit, phrase("%s", bound)) {
                        if (has_line(leavers, unit) || !has_left(systemd, group, unit, leavers))
                                continue;
                        phrase_add(&leavers, "%s\n", unit);
                        has_grown = true;
                }
        }
        FOREACH_LINE(unit, phrase("%s", leavers)) {
                const char *name = find_gated(systemd, unit);

                if (name && !has_line(gated, name))
                        phrase_add(&gated, "%s\n", name);
        }
        return gated;
}

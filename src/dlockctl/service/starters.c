/* starters.c - disables what would start a group, and finds what still would. */
#include "starters.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/text.h"
#include "service.h"

/* The properties of a unit that name the units which pull it in. */
static const char *const pulling_properties[] = { "WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy" };

static bool is_enabled(struct systemd *systemd, const char *unit)
{
        return unit_has(systemd, unit, "UnitFileState", "enabled");
}

/* Returns false if the unit is off, and will stay so at the next boot. */
static bool may_start(struct systemd *systemd, const char *unit)
{
        if (!unit_is_off_now(systemd, unit))
                return true;
        if (!TEXT_IS_ONE_OF(unit_get(systemd, unit, "UnitFileState"), "disabled", "static", "masked"))
                return true;
        for (size_t i = 0; i < ARRAY_SIZE(pulling_properties); i++)
                if (unit_get(systemd, unit, pulling_properties[i])[0] != '\0')
                        return true;
        return false;
}

/* A job counts even if it is a member. Its timer is not ours to disable, because the next deploy would undo that. */
static bool is_foreign(const struct group *group, const char *unit)
{
        return unit_is_job(unit) || (!group_has(group, unit) && !unit_is_of_dlock(unit));
}

/* Returns a job or a unit outside the group that would start this member, or NULL. */
static const char *find_starter(struct systemd *systemd, const struct group *group, const char *member)
{
        for (size_t i = 0; i < ARRAY_SIZE(pulling_properties); i++)
                FOREACH_LINE(other, unit_get(systemd, member, pulling_properties[i]))
                        if (is_foreign(group, other) && may_start(systemd, other))
                                return other;
        return NULL;
}

/* A member that only other members pull in keeps its links. Those of "systemctl add-wants" could not be restored. */
static bool must_disable_member(struct systemd *systemd, const struct group *group, size_t index)
{
        const char *member = group->members[index];

        return is_enabled(systemd, member) && (index == 0 || find_starter(systemd, group, member));
}

/* "systemctl disable" also deletes the link to a unit file that lies elsewhere. Only its path can enable it again. */
static const char *name_for_enabling(const char *unit)
{
        const char *link = phrase(SERVICES_UNITS "/%s", unit);
        char target[PATH_MAX];
        struct stat status;

        if (lstat(link, &status) == 0 && S_ISLNK(status.st_mode) && realpath(link, target))
                return phrase("%s", target);
        return unit;
}

static void require_answers(const struct systemd *systemd, const struct group *group)
{
        if (systemd->error)
                service_die(EXIT_USAGE, "cannot find out what starts %s: systemd does not answer: %s",
                            group->members[0], strerror(-systemd->error));
}

struct starters starters_disable(const struct group *group)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SERVICE_SYSTEMD_MS };
        struct drop_ins triggers = { .count = 0 };
        struct drop_ins enabled = { .count = 0 };
        const char *remaining = NULL;
        char *disabled = "";

        for (size_t i = 0; i < group->count; i++) {
                if (unit_is_job(group->members[i]))
                        continue;
                if (must_disable_member(&systemd, group, i))
                        drop_ins_add(&enabled, group->members[i]);
                FOREACH_LINE(trigger, unit_get(&systemd, group->members[i], "TriggeredBy"))
                        if (!group_has(group, trigger))
                                drop_ins_add(&triggers, trigger);
        }
        for (size_t i = 0; i < triggers.count; i++)
                if (is_enabled(&systemd, triggers.units[i]))
                        drop_ins_add(&enabled, triggers.units[i]);
        require_answers(&systemd, group);

        for (size_t i = 0; i < triggers.count; i++)
                service_require(SYSTEMCTL("stop", triggers.units[i]));
        for (size_t i = 0; i < enabled.count; i++) {
                phrase_join(&disabled, " ", words_quote(name_for_enabling(enabled.units[i])));
                service_require(SYSTEMCTL("disable", enabled.units[i]));
        }

        for (size_t i = 0; i < group->count && !remaining; i++)
                remaining = find_starter(&systemd, group, group->members[i]);
        require_answers(&systemd, group);
        return (struct starters){ .disabled = disabled, .remaining = remaining };
}

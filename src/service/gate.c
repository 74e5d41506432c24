/* gate.c - composes the text of the gates. */
#include "gate.h"

#include <string.h>

#include "base/os/file.h"
#include "base/phrase.h"
#include "base/text.h"

/* This is the gate of app.service, if it needs the mount /srv/data:
 *
 *   [Unit]
 *   ConditionPathExists=...                    GROUP_GATE, which exists only on the host with the lock
 *   StopPropagatedFrom=dlock-hold@app.service  the unit stops when the hold does
 *   ConditionPathIsMountPoint=/srv/data        see compose_mount_conditions
 *
 * A service unit in the group is a "helper" if it runs before a mount, such as fsck or cryptsetup. Any other is a
 * "program". */

/* What gates_plan() works on. Only "gates" changes. */
struct plan {
        const char *name; /* of the service, without ".service" */
        const struct group *group;
        bool has_address;
        struct gates gates;
};

const char *unit_double_percent_signs(const char *value)
{
        char *text = "";

        for (const char *letter = value; *letter != '\0'; letter++) {
                if (*letter == '%')
                        phrase_add(&text, "%%%%");
                else
                        phrase_add(&text, "%c", *letter);
        }
        return text;
}

const char *gate_path(const char *unit)
{
        return phrase(GATE_DIRECTORY "/%s.d/" GROUP_DROP_IN, unit);
}

const char *gate_compose_head(const char *name)
{
        return phrase(SERVICE_HEAD "[Unit]\nConditionPathExists=" GROUP_GATE "\nStopPropagatedFrom=" HOLD_UNIT_PREFIX
                                   "%s.service\n",
                      name, name);
}

const char *gate_read_service(const char *unit)
{
        _cleanup_free_ char *text = nullptr;

        if (file_read_text(gate_path(unit), &text) < 0)
                return nullptr;
        FOREACH_LINE(line, text) {
                const char *service = text_after(line, "StopPropagatedFrom=" HOLD_UNIT_PREFIX);

                if (service && unit_is_kind(service, ".service"))
                        return phrase("%.*s", (int)(strlen(service) - strlen(".service")), service);
        }
        return nullptr;
}

/* Returns one line for each mount point that the unit needs, or "". Without them, systemd could skip a mount just
 * before this host gets the lock, and then start the unit without its disk (ADD-ONS.md V16). Members other than the
 * service get an assertion, because the supervisor would not notice that a condition has skipped them. */
static char *compose_mount_conditions(struct systemd *systemd, const struct plan *plan, const char *unit)
{
        const char *kind = strcmp(unit, plan->group->members[0]) == 0 ? "Condition" : "Assert";
        bool needs[GROUP_MAX];
        char *lines = "";

        group_find_mounts(systemd, plan->group, unit, needs);
        for (size_t i = 0; i < plan->group->count; i++) {
                if (!needs[i])
                        continue;

                const char *path = unit_get(systemd, plan->group->members[i], "Mount.Where");
                phrase_add(&lines, "%sPathIsMountPoint=%s\n", kind, unit_double_percent_signs(path));
        }
        return lines;
}

static bool mounts_disk(struct systemd *systemd, const char *unit)
{
        return unit_is_kind(unit, ".mount") && !unit_has(systemd, unit, "Mount.Type", "tmpfs");
}

/* A helper must be shut if it has RemainAfterExit= and a stop command. */
static bool is_helper_to_shut(struct systemd *systemd, const struct group *group, const char *unit)
{
        /* A template, such as worker@.service, has no properties to ask for. */
        if (strstr(unit, "@."))
                return false;
        return unit_stops_by_command(systemd, unit) && !group_is_program(systemd, group, unit);
}

/* Returns all lines about disks for the gate of a unit:
 *
 *   the unit                       its lines             their effect
 *   needs a mount                  ...PathIsMountPoint=  it never starts without its disk
 *   mounts a disk                  Upholds=GUARD         the guard runs while it is mounted (ADD-ONS.md V19)
 *                                  Before=RUNS           it is unmounted after the runs of jobs (ADD-ONS.md L48)
 *                                  PropagatesStopTo=RUNS also if somebody stops only the mount
 *   is a helper that must be shut  Before=GUARD          it stops after the guard, as units stop in reverse order
 *
 * The guard's stop ends only when the disk is free. Before that, a helper such as cryptsetup cannot close its device.
 * A mount is not ordered against the guard, so that the guard can work while a slow service still stops. */
static const char *compose_disk_lines(struct systemd *systemd, const struct plan *plan, const char *unit)
{
        const char *conditions = compose_mount_conditions(systemd, plan, unit);
        const char *guard = phrase(DISK_UNIT_PREFIX "%s.service", plan->name);
        const char *runs = phrase(RUNS_UNIT_PREFIX "%s.service", plan->name);

        if (mounts_disk(systemd, unit))
                return phrase("%sUpholds=%s\nBefore=%s\nPropagatesStopTo=%s\n", conditions, guard, runs, runs);
        /* A unit that needs a mount must stop before the disk is free, so it is no such helper. */
        if (conditions[0] != '\0')
                return conditions;
        if (is_helper_to_shut(systemd, plan->group, unit))
                return phrase("Before=%s\n", guard);
        return "";
}

/* Adds the gate of a unit to the plan. Several instances can share one template, which gets only one gate. */
static void plan_gate(struct systemd *systemd, struct plan *plan, const char *unit, const char *last_line)
{
        struct gates *gates = &plan->gates;

        for (size_t i = 0; i < gates->count; i++)
                if (strcmp(gates->all[i].unit, unit) == 0)
                        return;

        const char *text =
                phrase("%s%s%s", gate_compose_head(plan->name), compose_disk_lines(systemd, plan, unit), last_line);

        gates->all[gates->count++] = (struct gate){ .unit = unit, .text = text };
}

/* A drop-in of an instance hides that of its template. So it must be kept up to date if it exists, and it is needed if
 * the instance has other disks than the template. */
static bool needs_own_gate(struct systemd *systemd, const struct plan *plan, const char *instance,
                           const char *template_unit)
{
        if (file_may_exist(gate_path(instance)))
                return true;

        const char *template_lines = compose_disk_lines(systemd, plan, template_unit);
        const char *own_lines = compose_disk_lines(systemd, plan, instance);
        return strcmp(own_lines, template_lines) != 0;
}

/* Plans the gate of the member with this index. The service itself has the index 0. */
static void plan_member(struct systemd *systemd, struct plan *plan, size_t index)
{
        const char *member = plan->group->members[index];
        const char *after_address = "";

        /* dlock-address@ orders itself only before the service, so each other program needs an After= of its own. */
        if (index > 0 && group_is_program(systemd, plan->group, member) && plan->has_address)
                after_address = phrase("After=dlock-address@%s.service\n", plan->name);

        /* This is the member itself, or for an instance such as a@1.service perhaps its template. */
        const char *gated = group_find_gated(systemd, plan->group, member);

        plan_gate(systemd, plan, gated, after_address);
        if (strcmp(gated, member) != 0 && needs_own_gate(systemd, plan, member, gated))
                plan_gate(systemd, plan, member, after_address);
}

struct gates gates_plan(struct systemd *systemd, const char *name, const struct group *group, bool has_address)
{
        struct plan plan = { .name = name, .group = group, .has_address = has_address };

        for (size_t i = 0; i < group->count; i++)
                plan_member(systemd, &plan, i);
        return plan.gates;
}

/* All lines of a gate are in the section [Unit], so new ones can go at its end. */
const char *gate_complete(const char *name, const char *old_text, const char *planned_text)
{
        if (old_text[0] == '\0')
                return planned_text;
        /* It is the gate of another service, or somebody has edited it. */
        if (!text_after(old_text, gate_compose_head(name)) || old_text[strlen(old_text) - 1] != '\n')
                return old_text;

        char *text = phrase("%s", old_text);

        FOREACH_LINE(line, phrase("%s", planned_text + strlen(gate_compose_head(name))))
                if (!strstr(text, phrase("\n%s\n", line)))
                        phrase_add(&text, "%s\n", line);
        return text;
}

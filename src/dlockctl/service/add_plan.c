/* add_plan.c - composes the gates of "service add" in memory, and puts the plan together. */
#include "add_plan.h"

#include <string.h>

#include "add_settings.h"
#include "refuse.h"

/* This is the gate of app.service, if it needs the mount /srv/data:
 *
 *   [Unit]
 *   ConditionPathExists=...                    GROUP_GATE, which exists only on the host with the lock
 *   StopPropagatedFrom=dlock-hold@app.service  the unit stops when the hold does
 *   ConditionPathIsMountPoint=/srv/data        see compose_mount_conditions
 *
 * A service unit in the group is a "helper" if it runs before a mount, such as fsck or cryptsetup. Any other is a
 * "program". */

/* Returns the lines with which all gates begin. */
static const char *compose_gate_head(const struct setup *setup)
{
        return phrase(SERVICE_HEAD "[Unit]\nConditionPathExists=" GROUP_GATE "\nStopPropagatedFrom=%s\n", setup->name,
                      setup->units[PART_HOLD]);
}

/* Returns one line for each mount point that the unit needs, or "". Without them, systemd could skip a mount just
 * before this host gets the lock, and then start the unit without its disk (SAFETY.md V16). Members other than the
 * service get an assertion, because the supervisor would not notice that a condition has skipped them. */
static char *compose_mount_conditions(struct systemd *systemd, const struct add_plan *plan, const char *unit)
{
        const char *kind = strcmp(unit, plan->setup->units[PART_SERVICE]) == 0 ? "Condition" : "Assert";
        bool needs[GROUP_MAX];
        char *lines = "";

        group_find_mounts(systemd, &plan->group, unit, needs);
        for (size_t i = 0; i < plan->group.count; i++) {
                if (!needs[i])
                        continue;

                const char *path = unit_get(systemd, plan->group.members[i], "Mount.Where");
                phrase_add(&lines, "%sPathIsMountPoint=%s\n", kind, add_double_percent_signs(path));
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
 *   mounts a disk                  Upholds=GUARD         the guard runs while it is mounted (SAFETY.md V19)
 *   is a helper that must be shut  Before=GUARD          it stops after the guard, as units stop in reverse order
 *
 * The guard's stop ends only when the disk is free. Before that, a helper such as cryptsetup cannot close its device.
 * A mount is not ordered against the guard, so that the guard can work while a slow service still stops. */
static const char *compose_disk_lines(struct systemd *systemd, const struct add_plan *plan, const char *unit)
{
        const char *conditions = compose_mount_conditions(systemd, plan, unit);
        const char *guard = phrase(DISK_UNIT_PREFIX "%s.service", plan->setup->name);

        if (mounts_disk(systemd, unit))
                return phrase("%sUpholds=%s\n", conditions, guard);
        /* A unit that needs a mount must stop before the disk is free, so it is no such helper. */
        if (conditions[0] != '\0')
                return conditions;
        if (is_helper_to_shut(systemd, &plan->group, unit))
                return phrase("Before=%s\n", guard);
        return "";
}

/* Adds the gate of a unit to the plan. Several instances can share one template, which gets only one gate. */
static void plan_gate(struct systemd *systemd, struct add_plan *plan, const char *unit, const char *last_line)
{
        const size_t index = plan->gated.count;
        const bool is_new = drop_ins_add(&plan->gated, unit);

        if (!is_new)
                return;

        const char *disk_lines = compose_disk_lines(systemd, plan, unit);
        plan->gates[index] = phrase("%s%s%s", compose_gate_head(plan->setup), disk_lines, last_line);
}

/* A drop-in of an instance hides that of its template. So it must be kept up to date if it exists, and it is needed if
 * the instance has other disks than the template. */
static bool needs_own_gate(struct systemd *systemd, const struct add_plan *plan, const char *instance,
                           const char *template_unit)
{
        if (drop_in_exists(instance))
                return true;

        const char *template_lines = compose_disk_lines(systemd, plan, template_unit);
        const char *own_lines = compose_disk_lines(systemd, plan, instance);
        return strcmp(own_lines, template_lines) != 0;
}

/* Plans the gate of the member with this index. The service itself has the index 0. */
static void plan_member(struct systemd *systemd, struct add_plan *plan, size_t index)
{
        const char *member = plan->group.members[index];
        const char *after_address = "";

        /* dlock-address@ orders itself only before the service, so each other program needs an After= of its own. */
        if (index > 0 && group_is_program(systemd, &plan->group, member) && plan->parts[PART_ADDRESS][0] != '\0')
                after_address = phrase("After=%s\n", plan->setup->units[PART_ADDRESS]);

        /* This is the member itself, or for an instance such as a@1.service perhaps its template. */
        const char *gated = group_find_gated(systemd, &plan->group, member);

        plan_gate(systemd, plan, gated, after_address);
        if (strcmp(gated, member) != 0 && needs_own_gate(systemd, plan, member, gated))
                plan_gate(systemd, plan, member, after_address);
}

/* group->refused names a unit that cannot become a member. If that is the service itself, the group is empty. */
static void refuse_incomplete_group(const struct systemd *systemd, const struct add_plan *plan)
{
        const struct group *group = &plan->group;

        if (systemd->error)
                tool_die(EXIT_USAGE, "cannot find the units of %s: systemd does not answer: %s", plan->setup->name,
                         strerror(-systemd->error));
        if (group->refused[0] == '\0')
                return;
        if (plan->is_again && group->count > 0)
                tool_warn("%s", group->problem);
        else
                tool_die(EXIT_USAGE, "%s", group->problem);
}

struct add_plan add_make_plan(struct systemd *systemd, const struct service_options *options, const struct setup *setup,
                              uint32_t ttl_ms)
{
        struct add_plan plan = { .setup = setup, .is_again = options->again, .ttl_ms = ttl_ms };

        plan.parts[PART_HOLD] = add_compose_hold(ttl_ms);
        plan.parts[PART_CHECK] = add_compose_supervisor(options, setup);
        plan.parts[PART_ADDRESS] = add_compose_addresses(options, setup);

        /* Only --print works without systemd. The group is unknown then. */
        if (!systemd_runs()) {
                drop_ins_add(&plan.gated, setup->units[PART_SERVICE]);
                plan.gates[0] = compose_gate_head(setup);
                return plan;
        }

        group_find(systemd, setup->units[PART_SERVICE], &plan.group);
        for (size_t i = 0; i < plan.group.count; i++)
                plan_member(systemd, &plan, i);
        refuse_incomplete_group(systemd, &plan);
        service_check_disks(options, systemd, setup, &plan.group);
        return plan;
}

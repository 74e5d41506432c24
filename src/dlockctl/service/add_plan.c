/* add_plan.c - composes the drop-ins of "service add" in memory. It changes nothing on the host. */
#include "add_plan.h"

#include <string.h>

#include "refuse.h"

/* --- composing the drop-ins of the parts --- */

#define SETTINGS_HEAD SERVICE_HEAD "[Service]\n"

/* In a unit file, a single percent sign begins a specifier such as %i. */
static const char *double_percent_signs(const char *value)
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

/* Escapes a value for use inside the quotes of Environment=. */
static const char *escape(const char *value)
{
        char *text = "";

        for (const char *letter = value; *letter != '\0'; letter++) {
                if (*letter == '\n')
                        phrase_add(&text, "\\n");
                else if (*letter == '\t')
                        phrase_add(&text, "\\t");
                else if (*letter == '\\' || *letter == '"')
                        phrase_add(&text, "\\%c", *letter);
                else
                        phrase_add(&text, "%c", *letter);
        }
        return double_percent_signs(text);
}

/* Returns a drop-in that sets one variable, or "" for an empty value. */
static char *compose_variable(const char *variable, const char *value)
{
        if (value[0] == '\0')
                return "";
        return phrase(SETTINGS_HEAD "Environment=\"%s=%s\"\n", variable, value);
}

static const char *compose_hold(uint32_t ttl_ms)
{
        /* This keeps the service loaded while it is stopped, so that the hold and the supervisor find the group. */
        return phrase("%s[Unit]\nPropagatesStopTo=%%i.service\n", drop_in_of_hold(ttl_ms));
}

static const char *compose_supervisor(const struct service_options *options, const struct setup *setup)
{
        char *text = "";

        if (options->again)
                text = drop_in_read(setup->units[PART_CHECK]);
        else if (options->check)
                text = compose_variable("CHECK", escape(options->check));

        if (options->check_standbys)
                phrase_add(&text, "Environment=CHECK_STANDBYS=yes\n");
        /* With --again, the existing drop-in may have this line already. */
        if (options->prefer && !strstr(text, "\nEnvironment=PREFER=yes\n")) {
                if (text[0] == '\0')
                        phrase_add(&text, SETTINGS_HEAD);
                phrase_add(&text, "Environment=PREFER=yes\n");
        }
        return text;
}

static const char *compose_addresses(const struct service_options *options, const struct setup *setup)
{
        char *addresses = "";

        if (options->again)
                return drop_in_read(setup->units[PART_ADDRESS]);

        for (size_t i = 0; i < options->address_count; i++)
                phrase_join(&addresses, " ", options->addresses[i]);
        return compose_variable("ADDRESS", addresses);
}

/* --- composing the gates --- */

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
                phrase_add(&lines, "%sPathIsMountPoint=%s\n", kind, double_percent_signs(path));
        }
        return lines;
}

/* Returns all lines about disks for the gate of a unit:
 *
 *   the unit                       its lines             their effect
 *   needs a mount                  ...PathIsMountPoint=  it never starts without its disk
 *   mounts a disk                  Upholds=GUARD         the guard runs while it is mounted (SAFETY.md V19)
 *   is a helper that must be shut  Before=GUARD          it stops after the guard, as units stop in reverse order
 *
 * A helper must be shut if it has RemainAfterExit= and a stop command.
 * The guard's stop ends only when the disk is free. Before that, a helper such as cryptsetup cannot close its device.
 * A mount is not ordered against the guard, so that the guard can work while a slow service still stops. */
static const char *compose_disk_lines(struct systemd *systemd, const struct add_plan *plan, const char *unit)
{
        const char *conditions = compose_mount_conditions(systemd, plan, unit);
        /* A unit that needs a mount must stop before the disk is free. A template has no properties to ask for. */
        const bool may_be_helper = conditions[0] == '\0' && !strstr(unit, "@.");

        if (unit_is_kind(unit, ".mount") && !unit_has(systemd, unit, "Mount.Type", "tmpfs"))
                return phrase("%sUpholds=" DISK_UNIT_PREFIX "%s.service\n", conditions, plan->setup->name);
        if (may_be_helper && unit_stops_by_command(systemd, unit) && !group_is_program(systemd, &plan->group, unit))
                return phrase("Before=" DISK_UNIT_PREFIX "%s.service\n", plan->setup->name);
        return conditions;
}

/* Adds the gate of a unit to the plan. Several instances can share one template, which gets only one gate. */
static void plan_gate(struct systemd *systemd, struct add_plan *plan, const char *unit, const char *last_line)
{
        if (drop_ins_add(&plan->gated, unit))
                plan->gates[plan->gated.count - 1] = phrase("%s%s%s", compose_gate_head(plan->setup),
                                                            compose_disk_lines(systemd, plan, unit), last_line);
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
        if (strcmp(gated, member) == 0)
                return;
        /* A drop-in of the instance hides that of its template. So it must be kept up to date if it exists, and it is
         * needed if the instance has other disks than the template. */
        if (drop_in_exists(member) ||
            strcmp(compose_disk_lines(systemd, plan, member), compose_disk_lines(systemd, plan, gated)) != 0)
                plan_gate(systemd, plan, member, after_address);
}

static void check_group(const struct systemd *systemd, const struct add_plan *plan)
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

        plan.parts[PART_HOLD] = compose_hold(ttl_ms);
        plan.parts[PART_CHECK] = compose_supervisor(options, setup);
        plan.parts[PART_ADDRESS] = compose_addresses(options, setup);

        /* Only --print works without systemd. The group is unknown then. */
        if (!systemd_runs()) {
                drop_ins_add(&plan.gated, setup->units[PART_SERVICE]);
                plan.gates[0] = compose_gate_head(setup);
                return plan;
        }

        group_find(systemd, setup->units[PART_SERVICE], &plan.group);
        for (size_t i = 0; i < plan.group.count; i++)
                plan_member(systemd, &plan, i);
        check_group(systemd, &plan);
        service_check_disks(options, systemd, setup, &plan.group);
        return plan;
}

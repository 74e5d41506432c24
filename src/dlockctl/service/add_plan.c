/* add_plan.c - composes the drop-ins of "service add" in memory. It changes nothing on the host.
 *
 * dlock's own units, the "parts", get drop-ins with their settings. Each unit of the service gets a "gate", which lets
 * it start only on the host with the lock. add.h describes these units. */
#include <string.h>

#include "add.h"

/* --- composing the drop-ins of the parts --- */

/* Escapes a value for use inside the quotes of Environment=. */
static const char *escape(const char *value)
{
        char *text = "";

        for (; *value; value++) {
                if (*value == '\n' || *value == '\t')
                        phrase_add(&text, "\\%c", *value == '\n' ? 'n' : 't');
                else if (*value == '%')
                        phrase_add(&text, "%%%%");
                else
                        phrase_add(&text, "%s%c", strchr("\\\"", *value) ? "\\" : "", *value);
        }
        return text;
}

/* Returns the drop-in of the supervisor or of the address unit, which sets one variable. With --again, it returns the
 * existing drop-in instead. */
static char *compose_part(const struct add *add, enum part part, const char *variable, const char *value)
{
        if (add->options->again)
                return drop_in_read(add->setup->units[part]);
        return *value ? phrase(SERVICE_HEAD "[Service]\nEnvironment=\"%s=%s\"\n", variable, value) : "";
}

static void plan_parts(struct add *add)
{
        const struct service_options *options = add->options;
        char *addresses = "";

        for (size_t i = 0; i < options->address_count; i++)
                phrase_join(&addresses, " ", options->addresses[i]);
        /* This keeps the service loaded while it is stopped, so that the hold and the supervisor find the group. */
        add->texts[PART_HOLD] = phrase("%s[Unit]\nPropagatesStopTo=%%i.service\n", drop_in_of_hold(add->ttl_ms));

        char *check = compose_part(add, PART_CHECK, "CHECK", escape(options->check ?: ""));
        if (options->check_standbys)
                phrase_add(&check, "Environment=CHECK_STANDBYS=yes\n");
        /* With --again, the existing drop-in may have this line already. Without a check, the text is still empty. */
        if (options->prefer && !strstr(check, "\nEnvironment=PREFER=yes\n"))
                phrase_add(&check, "%sEnvironment=PREFER=yes\n", *check ? "" : SERVICE_HEAD "[Service]\n");
        add->texts[PART_CHECK] = check;
        add->texts[PART_ADDRESS] = compose_part(add, PART_ADDRESS, "ADDRESS", addresses);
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

/* Returns one line for each mount point that the unit needs, or "" (V16). Without them, systemd could skip a mount just
 * before this host gets the lock, and then start the unit without its disk. Members other than the service get an
 * assertion, because the supervisor would not notice that a condition has skipped them. */
static char *compose_mount_conditions(struct add *add, const char *unit)
{
        const char *kind = strcmp(unit, add->setup->units[PART_SERVICE]) == 0 ? "Condition" : "Assert";
        bool needs[GROUP_MAX];
        char *lines = "";

        group_find_mounts(&add->systemd, &add->group, unit, needs);
        for (size_t i = 0; i < add->group.count; i++) {
                if (!needs[i])
                        continue;
                phrase_add(&lines, "%sPathIsMountPoint=", kind);
                /* In a unit file, a percent sign must be doubled. */
                for (const char *letter = unit_get(&add->systemd, add->group.members[i], "Mount.Where"); *letter;
                     letter++)
                        phrase_add(&lines, "%s%c", *letter == '%' ? "%" : "", *letter);
                phrase_add(&lines, "\n");
        }
        return lines;
}

/* Returns all lines about disks for the gate of a unit:
 *
 *   the unit                       its lines             their effect
 *   needs a mount                  ...PathIsMountPoint=  it never starts without its disk
 *   mounts a disk                  Upholds=GUARD         the guard is active while the disk is mounted (V19)
 *   is a helper that must be shut  Before=GUARD          it stops after the guard, as units stop in reverse order
 *
 * A helper must be shut if it has RemainAfterExit= and a stop command.
 * The guard's stop ends only when the disk is free. Before that, a helper such as cryptsetup cannot close its device.
 * A mount is not ordered against the guard, so that the guard can work while a slow service still stops. */
static const char *compose_disk_lines(struct add *add, const char *unit)
{
        const char *conditions = compose_mount_conditions(add, unit);
        /* A unit that needs a mount must stop before the disk is free. A template has no properties to ask for. */
        const bool may_be_helper = !*conditions && !strstr(unit, "@.");

        if (unit_is_kind(unit, ".mount") && !unit_has(&add->systemd, unit, "Mount.Type", "tmpfs"))
                return phrase("%sUpholds=" DISK_UNIT_PREFIX "%s.service\n", conditions, add->setup->name);
        if (may_be_helper && unit_stops_by_command(&add->systemd, unit) &&
            !group_is_program(&add->systemd, &add->group, unit))
                return phrase("Before=" DISK_UNIT_PREFIX "%s.service\n", add->setup->name);
        return conditions;
}

/* Adds the gate of a unit to the plan. Several instances can share one template, which gets only one gate. */
static void plan_gate(struct add *add, const char *unit, const char *last_line)
{
        if (drop_ins_add(&add->gated, unit))
                add->gates[add->gated.count - 1] =
                        phrase("%s%s%s", add->gate_head, compose_disk_lines(add, unit), last_line);
}

/* Plans the gate of the member with this index. The service itself has the index 0. */
static void plan_member(struct add *add, size_t index)
{
        const char *member = add->group.members[index], *after_address = "";

        /* dlock-address@ orders itself only before the service, so each other program needs an After= of its own. */
        if (index > 0 && group_is_program(&add->systemd, &add->group, member) && *add->texts[PART_ADDRESS])
                after_address = phrase("After=%s\n", add->setup->units[PART_ADDRESS]);

        /* This is the member itself, or for an instance such as a@1.service perhaps its template. */
        const char *gated = group_find_gated(&add->systemd, &add->group, member);

        plan_gate(add, gated, after_address);
        if (strcmp(gated, member) == 0)
                return;
        /* A drop-in of the instance hides that of its template. So it must be kept up to date if it exists, and it is
         * needed if the instance has other disks than the template. */
        if (drop_in_exists(member) || strcmp(compose_disk_lines(add, member), compose_disk_lines(add, gated)) != 0)
                plan_gate(add, member, after_address);
}

/* Plans the parts, finds the group, and plans its gates. A unit that cannot become a member ends the command. With
 * --again that is only a warning, so that the other members still get their gates. */
void add_make_plan(struct add *add)
{
        struct group *group = &add->group;

        plan_parts(add);
        add->gate_head = phrase(SERVICE_HEAD "[Unit]\nConditionPathExists=" GROUP_GATE "\nStopPropagatedFrom=%s\n",
                                add->setup->name, add->setup->units[PART_HOLD]);
        /* Only --print works without systemd. The group is unknown then. */
        if (!systemd_runs()) {
                drop_ins_add(&add->gated, add->setup->units[PART_SERVICE]);
                add->gates[0] = add->gate_head;
                return;
        }
        group_find(&add->systemd, add->setup->units[PART_SERVICE], group);
        for (size_t i = 0; i < group->count; i++)
                plan_member(add, i);
        if (add->systemd.error)
                tool_die(EXIT_USAGE, "cannot find the units of %s: systemd does not answer: %s", add->setup->name,
                         strerror(-add->systemd.error));
        if (*group->refused && add->options->again && group->count > 0)
                tool_warn("%s", group->problem);
        else if (*group->refused)
                tool_die(EXIT_USAGE, "%s", group->problem);
        service_check_disks(add->options, &add->systemd, add->setup, group);
}

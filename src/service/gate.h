/* gate.h - the text of the "gates": the drop-ins that let the units of a service's group start only on the host that
 * has its lock (group.h).
 *
 * "dlockctl service add" writes them. If a unit joins the group later, dlock-gate writes its gate (main_gate.c).
 *
 * "name" is that of the service, without ".service". All returned texts are phrases (base/phrase.h). */
#pragma once

#include "group.h"

#define GATE_DIRECTORY "/etc/systemd/system"
/* The first line of each drop-in that a service gets from dlock. */
#define SERVICE_HEAD "# Written by \"dlockctl service add\". \"dlockctl service remove\" deletes this file.\n"

struct gate {
        const char *unit; /* a unit or a template */
        const char *text;
};

struct gates {
        struct gate all[2 * GROUP_MAX]; /* an instance and its template can both have one */
        size_t count;
};

/* Returns the gates that this group needs. The result is valid only if systemd->error is 0 afterwards. */
struct gates gates_plan(struct systemd *systemd, const char *name, const struct group *group, bool has_address);
/* Returns the lines with which all gates begin. */
const char *gate_compose_head(const char *name);
/* Returns old_text with the planned lines that it lacks. old_text is "" for a unit without a gate.
 *
 * No line is dropped. If a mount has vanished from /etc/fstab by mistake, its condition must stay, or the service would
 * start on an empty directory. */
const char *gate_complete(const char *name, const char *old_text, const char *planned_text);
const char *gate_path(const char *unit);
/* Returns the name of the service whose gate this unit has in a drop-in of its own, or nullptr. */
const char *gate_read_service(const char *unit);

/* systemd expands "%" in the values of a unit file, unless it is doubled. */
const char *unit_double_percent_signs(const char *value);

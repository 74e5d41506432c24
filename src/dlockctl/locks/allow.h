/* allow.h - the rules that say who may take which locks: allow.c changes them, and allow_show.c shows them. */
#pragma once

#include "dlockctl/tool.h"

extern const char allow_details[];
int command_allow(struct tool *tool, char **operands);

/* Prints all rules. Returns the exit status. */
int allow_list(struct tool *tool);
/* These add to what show and status print, or to their JSON unless object is NULL. Without a rule
 * they print nothing. */
void allow_show_rule(const struct tool *tool, const char *lock, struct json_object *object);
void allow_show_names(const struct tool *tool, const struct dlock_status *status, struct json_object *object);

/* allow_show.h - prints the rules that say who may acquire which locks.
 *
 * "dlockctl allow db/ deploy @web1" sets a rule with the name "db/", which covers all locks below it. Its "who" has the
 * users and hosts "deploy @web1". A rule also records by whom and when it was set.
 *
 * Only allow_list() needs the rules. The others add to the output of another command, and do without them if the node
 * does not answer soon. Those that take a JSON object add a field to it, or print a line if it is NULL. */
#pragma once

#include "dlockctl/tool.h"

/* Prints all rules, and returns EXIT_YES. A failure ends dlockctl. */
int allow_list(struct tool *tool);

/* For "show": the rule that covers this lock. Without one, it prints no line. */
void allow_show_rule(const struct tool *tool, const char *lock, struct json_object *object);
/* For "status": all rules in JSON, or their number and the first names. Without any, it prints no line. */
void allow_show_names(const struct tool *tool, const struct dlock_status *status, struct json_object *object);
/* After the removal of a member: warns of the rules that still single it out. */
void allow_warn_of_former(const struct tool *tool, const char *member);

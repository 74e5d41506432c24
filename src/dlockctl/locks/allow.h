/* allow.h - the rules that say who may take which locks: allow.c changes them, and allow_show.c shows them.
 * allow_known.c and allow_users.c warn of mistakes in a new rule. */
#pragma once

#include "dlockctl/tool.h"
#include "allow_show.h"

enum allow_warning { ALLOW_NO_WARNING, ALLOW_UNKNOWN_NAME, ALLOW_NAME_IS_VERB };

/* Warns if the rule covers no known lock. Returns which warning it has printed. */
enum allow_warning allow_warn_of_name(const struct tool *tool, const char *name, const char *who);
/* The command for a word such as "remove". NULL: the word is no verb. */
const char *allow_verb_hint(const char *word);
void allow_warn_of_users(const struct tool *tool, const char *who);

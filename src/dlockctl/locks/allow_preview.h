/* allow_preview.h - finds out whom a change of a rule would lock out, before that change is made.
 *
 * A rule says who may acquire some locks. A forgotten user would notice only at the next attempt, perhaps at night. So
 * "dlockctl allow" first asks a node to judge the new rule against the "takers": the users who have lately acquired
 * such a lock. All strings that this makes are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "dlockctl/tool.h"

struct allow_preview {
        const char *name; /* of the rule: a lock, a prefix that ends with "/", or "*" */
        const char *who;  /* its new users and hosts, or "" if the rule is removed */

        const char *takers;     /* the node's answer, with one line for each taker */
        uint64_t refused_count; /* takers who are allowed now, but not after the change */
        uint64_t other_holders; /* holds whose holders could not acquire them again */
};

/* Asks the node, and changes nothing. A failure ends dlockctl. */
struct allow_preview allow_preview_ask(const struct tool *tool, const char *name, const char *who);

/* Tells a person who would be refused, and how to go on. */
void allow_preview_print(const struct allow_preview *preview);
/* Prints the JSON of a change, whether or not it was made. */
void allow_preview_print_json(const struct allow_preview *preview, bool changed);

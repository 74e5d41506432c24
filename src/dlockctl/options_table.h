/* options_table.h - looks options up in the tables that describe them.
 *
 * Each command of dlockctl has a table of its own options (command.h), and accepts the common ones too, such as --json.
 * Everywhere here, command is NULL while the command line has not named one yet.
 *
 * A line without a command means "status". So a few options of status, such as --problems, are accepted before any
 * command is known. They have may_precede in their rows, and are called "early options".
 *
 * A returned option points into a constant table. */
#pragma once

#include "tool.h"

/* Lists the options: index 0, 1, 2... gives those of the command, then the common ones, and then NULL. */
const struct command_option *options_at(const struct command *command, size_t index);
/* Does the same, but without a command, the list begins with the early options. */
const struct command_option *options_accepted_at(const struct command *command, size_t index);

/* Finds an option by its name or an abbreviation, without dashes. If an abbreviation fits several options, the one from
 * the oldest version wins, so that a new option breaks no script. Returns NULL if none fits, or several are as old. */
const struct command_option *options_find(const struct command *command, const char *name);
/* Returns NULL if no option has this letter. */
const struct command_option *options_find_letter(const struct command *command, char letter);
/* Returns true if the command has this option, which is written as "-q" or "--quiet" and is not abbreviated. */
bool options_include(const struct command *command, const char *typed);
/* Returns true if the word seems to be an option of the command without its dashes, such as "ttl=30s". */
bool options_lacks_dashes(const struct command *command, const char *word);

/* Returns the bit of tool->given that stands for this option, or 0 if the option is not in the command's own table. */
uint64_t options_given_bit(const struct command *command, const struct command_option *option);
/* Returns true if the user has given this option of the command. */
bool options_is_given(const struct tool *tool, const char *name);

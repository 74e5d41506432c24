/* correction.h - writes a corrected "dlockctl job add" for a message, so that the user can paste it.
 *
 * All returned strings are quoted for a shell. They are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "typed_command.h"

/* Joins the words, which end with NULL. */
const char *correction_quote(const char *const *words);
/* Returns the typed command as one line for a shell. */
const char *correction_shell_line(const struct typed_command *typed, const struct job_command *command);
/* Returns "dlockctl job add NAME SCHEDULE OPTIONS -- COMMAND" as it was typed, but with this command. */
const char *correction_format(const struct typed_command *typed, const char *command);
/* Does the same with another --user. */
const char *correction_format_as(const struct typed_command *typed, const char *user, const char *command);

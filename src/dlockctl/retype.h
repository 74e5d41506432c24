/* retype.h - writes parts of the user's command line again, for advice that repeats the command.
 *
 * People paste such advice. If it lacked their --server, --print or --dry-run, it would do what they have not asked
 * for. So it keeps all arguments, and each option that the advised command takes.
 *
 * All results are phrases, and are quoted for a shell. */
#pragma once

#include "options.h"

/* The functions for several options read this line from now on. It must outlive their calls. */
void retype_begin(const struct command_line *line);

/* Returns --note='a b' for the word "note=a b". */
const char *retype_as_option(const char *word);

/* The remaining functions write a space before each word. */

/* NULL ends the words. */
const char *retype_words(char *const *words);
/* Returns the long form, such as " --wait=5s" for "-w5s". */
const char *retype_option(const struct typed_option *typed);
/* These return the user's options in their order. The name has no dashes. */
const char *retype_options(void);
const char *retype_options_named(const char *name);
const char *retype_options_except(const char *name);

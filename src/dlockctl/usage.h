/* usage.h - tells the user what is wrong with a command line, and what was probably meant.
 *
 * One mistake causes many others. People forget the NAME of the lock in "dlockctl run NAME -- PROGRAM". The program
 * then becomes the name, and its options become those of dlockctl:
 *
 *   run -- ls --color      dlockctl has no such option
 *   run -- sync            an operand is missing
 *   run -- sh -c date      dlockctl has -c too, but it is more likely that of sh
 *
 * So a name is "suspect" if it follows "--" and looks like a program. The parser stores such a name in line->program.
 * Each error below is then reported as a missing name. A line without an error is accepted, even with a suspect name.
 *
 * Each usage_refuse function prints one line on standard error, and returns EXIT_USAGE. line->tool.command is NULL if
 * the error stands before the command. */
#pragma once

#include "options.h"

/* True if an option that dlockctl knows was probably meant for the program, because the name is suspect. That is not so
 * with a second "--", as in "run -- sync -j -- true". There, the user has marked where the program begins. */
bool usage_may_be_for_program(const struct command_line *line);

/* The line must have a suspect name. */
int usage_refuse_missing_name(const struct command_line *line);
/* The command lacks this option, which is written as "-q" or "--quiet". Names the commands that have it. */
int usage_refuse_option(const struct command_line *line, const char *typed);
/* options_find() has failed for this name, which has no dashes. It is ambiguous, mistyped, or of another command. */
int usage_refuse_long_option(const struct command_line *line, const char *name);
int usage_refuse_missing_value(const struct command_line *line, const char *typed);
int usage_refuse_needless_value(const struct command_line *line, const struct command_option *option);
int usage_refuse_operand_count(const struct command_line *line);

/* Returns "dlockctl run NAME -- sync -j" for the line "run -- sync -j", as a phrase that nobody frees. */
const char *usage_insert_name(const struct command_line *line);

/* find_program.h - looks the command of "dlockctl run" up in $PATH, and guesses at the typing mistake if that fails.
 *
 * One such mistake is a forgotten name: "run -- nice backup.sh" calls the lock "nice". If a name after "--" is a
 * program, the user gets an error or a warning with the corrected command line. */
#pragma once

#include <limits.h>

#include "run_plan.h"

/* operands are the lock and the words of the command. Returns 0, or the exit status after a line on standard error. */
int run_find_program(const struct run_plan *plan, char **operands, char ret_path[PATH_MAX]);

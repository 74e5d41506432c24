/* help.h - what "dlockctl help" prints. */
#pragma once

#include "tool.h"

/* Describes the options of all commands. */
extern const char help_of_options[];

/* command: NULL for the help of dlockctl itself. Without all, the help of dlockctl and of run fits on one screen. */
void help_print(const struct command *commands, const struct command *command, bool all);

/* help.h - what "dlockctl help" prints. */
#pragma once

#include "tool.h"

/* command: NULL for the help of dlockctl itself. Without all, the help of dlockctl and of run fits on one screen. */
void help_print(const struct command *command, bool all);

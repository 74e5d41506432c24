/* break.h - what people are told about a broken lease, which still holds its lock. */
#pragma once

#include "dlockctl/tool.h"

/* Prints when the lock is free: "in 59 min, or earlier if its holder releases it". */
void break_print_when(const struct dlock_row *hold);
/* Prints two lines that begin with indent. The second one is the command that ends the hold now. */
void break_print_command(const struct tool *tool, const struct dlock_row *hold, const char *reason, const char *indent);

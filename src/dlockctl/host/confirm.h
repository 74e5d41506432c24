/* confirm.h - asks a person before a command does more than it was told. */
#pragma once

#include "dlockctl/tool.h"

/* False at once without a terminal, and with --json or --quiet. Only "y" and "yes" are a yes. */
bool confirm(const struct tool *tool, const char *question);

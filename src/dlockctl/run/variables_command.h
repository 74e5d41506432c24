/* variables_command.h - takes the command of a job from its variables (jobs/command_file.h). */
#pragma once

#include "dlockctl/options.h"

/* In the service of a job, adds the command to the line if systemd could not, and keeps the variables from the command.
 * If no command has arrived, it ends dlockctl. Outside such a service, it does nothing. */
void variables_command_take(struct command_line *line);

/* meant_run.h - notices a "dlockctl lock" that was meant as "dlockctl run".
 *
 * "etcdctl lock NAME COMMAND" runs a command. Here, that line asks for locks that are named after its words. A person
 * gets a refusal. A script gets only a warning, because its host may get a program of any name. */
#pragma once

#include "dlockctl/options.h"

/* Returns OPTIONS_GO_ON, or the exit status after a refusal. Each message has the line that would run the command. */
int meant_run_check(const struct command_line *line);

/* publish.h - tells the hold unit, systemd and people what the last look of the supervisor has found. */
#pragma once

#include "result_files.h"
#include "supervisor.h"

/* Writes the files, logs a new state, reports a unit that has not stopped, and feeds systemd's watchdog. */
void publish_results(struct result_files *files, const struct supervisor *supervisor);

/* signal_probe.h - a process that only notes in shared memory which signals it gets.
 *
 * It is in the same process group as the command of "dlockctl run", and in the same scope or service. So a signal that
 * has reached the probe has reached the command. signals.h says why that matters. */
#pragma once

#include "run.h"

/* Forks the probe, and stores its pid in the plan. Call it before run_start_watcher(), whose process needs that pid to
 * move the probe into the command's scope. */
void signal_probe_start(struct run_plan *plan);
/* Kills the probe. Without this call, it ends with the parent. */
void signal_probe_end(struct run_plan *plan);
/* Returns true if the probe has got this signal lately, and forgets that. */
bool signal_probe_take(const struct run_plan *plan, int number);

/* launch.h - the guardian of "dlockctl run" starts the command, in agreement with the parent and the watcher.
 *
 * A ^C before the fork has reached only the parent, and must cancel the run. Later signals reach the new process too.
 * So that process is forked first, and executes the command only after the parent has agreed. */
#pragma once

#include "ending.h"

/* Forks the process, and asks the parent. Returns 0 or -errno. The caller then waits for PARENT_READY. */
int launch_prepare(struct child *child, const struct parent_link *parent);
/* Tells the parent and the watcher of the start, and lets the process execute the command. Returns false if the parent
 * has cancelled the run after all, or the lock is lost by then. */
bool launch_begin(struct child *child, const struct parent_link *parent, const struct ending *ending,
                  const struct dlock_hold *hold);

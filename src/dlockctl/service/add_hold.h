/* add_hold.h - the first change of "dlockctl service add": lets this host ask for the lock of the service.
 *
 * The "hold" is the systemd unit dlock-hold@NAME. It is "activating" while it waits in the queue of the lock, and
 * "active" while it has the lock. Its drop-in sets the times of its lease.
 *
 * The hold starts before the service is made to depend on the lock. So if nginx runs here and its lock is free, this
 * host gets the lock, and nginx goes on without a restart. */
#pragma once

#include "add_result.h"

/* Gives the hold the planned times, and starts it. Then polls until this host has the lock, or it is clear that it will
 * not get it now. The view gets each new reading of the lock's "holders", and of its waiters in "next".
 *
 * Returns EXIT_YES, or the exit status after a message. If the service is new on this host, a failure undoes this step.
 * It never exits. */
int add_start_hold(const struct tool *tool, const struct add_plan *plan, struct view *view,
                   const struct add_situation *situation);

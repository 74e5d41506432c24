/* takeover.h - the parent of "dlockctl run" stops the command in place of a guardian that is dead or hangs.
 *
 * The parent is the process that the user has started. Its child, the guardian, holds the lock and runs the command.
 * The lock is a lease: unless the guardian renews it, it ends at a deadline, and another host may get it. So without a
 * guardian, the command must be dead by then.
 *
 * The parent can do that because it adopts orphans: all that the command has started stays in the tree of processes
 * below it. The guardian has left the deadline and the phase of the run in shared memory (plan->shared). A third
 * process, the watcher, reads the phase too, and releases the lock if the parent ends before RUN_RELEASED. */
#pragma once

#include "signals.h"

/* These are borrowed from the parent. */
struct takeover {
        struct run_plan *plan;
        struct tree *tree;       /* all processes below the parent, with the guardian */
        struct signals *signals; /* SIGCHLD among them tells that a process has ended */
        pid_t guardian_pid;
        bool has_command_started; /* the guardian has reported that */
};

/* Both functions return when all processes have ended. They print what has happened, and return the exit status. */

/* Call it when the deadline is near, and the command still runs. It kills all processes at once. */
int takeover_from_hung_guardian(const struct takeover *takeover);
/* Gives the command its usual time to clean up, and then releases the lock. */
int takeover_from_dead_guardian(const struct takeover *takeover);

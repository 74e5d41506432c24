/* keeper.h - "dlockctl lock --hold-for PID" keeps a lock for another process, until that process ends.
 *
 * Process PID is usually the shell that runs a script, so it is called the script here. dlockctl acquires the lock and
 * exits. But the lock is a lease, which ends at a deadline unless it is renewed. So dlockctl leaves a background
 * process behind, the keeper. It renews the lease, and releases it when the script and its work have
 * ended (script_work.h).
 *
 * The lock is lost if the renewals fail, or if somebody other than the script releases it. The keeper then sends
 * SIGTERM to the script and its descendants, because a shell runs its trap only when its command has ended. It never
 * sends SIGKILL, because PID may be somebody's login shell. */
#pragma once

#include "lease.h"
#include "script_work.h"

/* The caller sets the first four fields, and keeper_begin() the others. They do not change afterwards. */
struct keeper {
        const struct tool *tool;   /* the global options */
        const struct terms *terms; /* the options for the locks */
        pid_t pid;                 /* of the script */
        const char *lock;          /* the name of the lock, or of the first of several */
        struct lease_times times;
        int process;              /* a pidfd of the script, whose number may belong to another process later */
        struct script_work *work; /* the processes of the script */
};

/* Finds the script and plans the lease. Returns 0, or the exit status after a line on standard error. */
int keeper_begin(struct keeper *keeper);
/* Starts the keeper for a lease that was granted to this client id. Returns 0, or the -errno of fork(2). */
int keeper_start(const struct keeper *keeper, const char *client, const struct dlock_answer *granted);

/* child.h - the processes of the user's command in "dlockctl run LOCK COMMAND".
 *
 * The process that the user has started is called the parent. It forks the guardian, which holds the lock and calls
 * these functions. The guardian forks the command, which is the child here.
 *
 * The child joins the parent's process group, so that ^C and ^Z reach it as if the user had started it directly. The
 * guardian stays outside of that group, blocks all signals, and adopts the orphans of the command. So all that the
 * command starts stays in one tree below the guardian, and if possible also in one cgroup.
 *
 * child.c knows how to start, signal and kill these processes. supervise.c decides when. */
#pragma once

#include "dlockctl/lease/spawn.h"
#include "run.h"

/* Only child.c changes these fields. The end of the guardian frees them. */
struct child {
        const struct run_plan *plan; /* has the command line, the process group and the cgroup */
        enum { CHILD_NOT_BEGUN, CHILD_RUNNING, CHILD_ENDED } state; /* of the command's own process */
        struct spawned process;                                     /* that process, from child_fork() on */
        struct tree tree;                                           /* that process and all its descendants */

        /* These are 0 until the state is CHILD_ENDED. */
        int exit_status; /* as a shell would report it */
        int end_signal;  /* the signal that has ended the process; 0: it has exited */
        int exec_error;  /* the -errno if the command could not be executed, or 0 */
};

/* Makes the guardian adopt orphans. parents_tree is the parent's result of tree_look(). Returns 0 or -errno. */
int child_init(struct child *child, const struct run_plan *plan, const struct tree *parents_tree);

/* Forks the process, which then waits for one of the next two calls. Returns 0 or -errno. */
int child_fork(struct child *child);
/* Lets the process execute the command. It does not wait for that, so a failure shows only in child_reap(). */
void child_begin(struct child *child);
/* Lets the process end without that. */
void child_abandon(struct child *child);

/* Reaps all processes that have ended. Returns true once, when the command's own process is among them. */
bool child_reap(struct child *child);
/* Returns true if no process is left, neither in the tree nor in the cgroup. */
bool child_is_all_gone(struct child *child);

/* Takes a signal that the parent has got, and sends it to the command, unless the command has it already. */
void child_forward_signal(struct child *child, const struct run_order *order);
/* Sends SIGTERM to the present processes. Those that start later are there to clean up, and get none. */
void child_terminate_all(struct child *child);
/* Starts the shell command of --on-lost in place of that SIGTERM. If it cannot start, SIGTERM is sent after all. */
void child_run_on_lost(struct child *child);
/* Sends SIGKILL. It may miss a process that is just being forked, so repeat it until all are gone. */
void child_kill_all(struct child *child);

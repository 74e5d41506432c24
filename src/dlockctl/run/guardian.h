/* guardian.h - the process of "dlockctl run" that acquires the lock, runs the command, and releases the lock.
 *
 * The process that the user has started is called the parent. It forks the guardian, passes signals on to it over a
 * socket, and gets a report back: the exit status of dlockctl, and a message. If the guardian dies or hangs, the parent
 * takes over. For that, the guardian keeps these facts in shared memory (plan->shared):
 *
 *     token, session   name the grant of the lock, which a release needs
 *     phase            says how far the run has got
 *     ending           is the result of a job, which its release carries
 *
 * A job is a command that starts on several hosts, of which only one is to run it. The cluster records its runs, and
 * job/job.h decides whether this one takes place. supervise.h runs the command. */
#pragma once

#include "run.h"

/* The main function of the guardian. parents_tree is the parent's result of tree_look(), and parent_fd is the socket.
 * Every failure goes into the report. The caller must exit afterwards, which frees what is left. */
void guardian_main(const struct run_plan *plan, const struct tree *parents_tree, int parent_fd);

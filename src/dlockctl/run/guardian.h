/* guardian.h - the process of "dlockctl run" that acquires the lock, runs the command, and releases the lock.
 *
 * The process that the user has started is called the parent. It forks the guardian, passes signals on to it over a
 * socket, and gets a report back: the exit status of dlockctl, and a message. If the guardian dies or hangs, the parent
 * stops the command in its place.
 *
 * guardian.c owns the parts of this process, and calls them in order:
 *
 * 1. job.h acquires the lock. A job is a command that starts on several hosts, of which only one is to run it. So
 *    this part also decides whether the command is skipped. Each of its steps returns STEP_GO, or a conclusion, which
 *    is an exit status and a message.
 * 2. supervise.h runs the command, and stops it if the lock is lost.
 * 3. grant.h, which has kept the lock meanwhile, releases it. */
#pragma once

#include "run.h"

/* The main function of the guardian. parents_tree is the parent's result of tree_look(), and parent_fd is the socket.
 * Every failure goes into the report. The caller must exit afterwards, which frees what is left. */
void guardian_main(const struct run_plan *plan, const struct tree *parents_tree, int parent_fd);

/* signals.h - a signal that is sent once to "dlockctl run" reaches its command once.
 *
 * The process that the user has started is the parent. It forwards signals over a socket to its child, the guardian,
 * which runs the command. Both have the plan of the run, and share the memory at plan->shared.
 *
 * timeout(1) and shells signal a whole process group, and systemd all processes of a service. Then the command has the
 * signal already, and must not get it again: Terraform, say, cleans up at the first SIGTERM, but abandons everything at
 * the second. The kernel does not tell who else got a signal. So an idle process beside the command, the signal probe,
 * notes what it gets. For example:
 *
 * 1. systemd sends SIGTERM to the parent, which waits until systemd is idle again.
 * 2. Meanwhile, systemd signals the command and the probe.
 * 3. The parent tells the guardian of a SIGTERM that the probe has got too. So the guardian sends none. */
#pragma once

#include "run.h"

struct signals {
        const struct run_plan *plan;
        int fd;           /* a signalfd(2) that does not block */
        int guardian_fd;  /* the socket to the guardian; -1: it is dead, and nothing is passed on */
        bool interrupted; /* a SIGINT has come from the terminal, by ^C */
};

/* Blocks all signals until signals_open. It first notes in plan which settings the command must inherit. */
void signals_block(struct run_plan *plan);
/* Returns a signalfd(2) for all catchable signals except those of job control, or -1 and errno. */
int signals_open(const struct run_plan *plan);

/* Forwards pending signals, once it is clear who else got them. Returns 0, or the exit status if a signal cancels the
 * run before its command starts. */
int signals_take(struct signals *signals);
/* Call it when the guardian is dead or hangs. */
void signals_stop_forwarding(struct signals *signals);
/* For the guardian: waits until the parent has forwarded its signals, or until end_ms. */
void signals_wait_for_parent(const struct run_plan *plan, uint64_t end_ms);

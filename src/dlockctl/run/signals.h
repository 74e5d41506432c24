/* signals.h - signals from outside: one that is sent once reaches the command once. */
#pragma once

#include "run.h"

struct signals {
        const struct run_plan *plan;
        int fd;           /* a signalfd(2) that does not block */
        int guardian_fd;  /* the socket to the guardian; -1: it is dead, and nothing is passed on */
        bool interrupted; /* by the terminal */
};

/* Blocks all signals until signals_open. It first notes in plan which settings the command must inherit. */
void signals_block(struct run_plan *plan);
/* Returns a signalfd(2) for all catchable signals except those of job control, or -1 and errno. */
int signals_open(const struct run_plan *plan);

/* Forks the signal probe, and stores its pid in plan. Call it before run_start_watcher(), whose process needs
 * that pid to move the probe into the command's scope. */
void signals_start_probe(struct run_plan *plan);
/* Kills the signal probe. Without this call, it ends with the parent. */
void signals_end_probe(struct run_plan *plan);

/* Forwards pending signals, once it is clear who else got them. Returns 0, or the exit status if a signal cancels the
 * run before its command starts. */
int signals_take(struct signals *signals);
/* For the guardian: waits until the parent has forwarded its signals, or until end_ms. */
void signals_wait_for_parent(const struct run_plan *plan, uint64_t end_ms);

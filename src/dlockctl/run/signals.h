/* signals.h - signals from outside: one that is sent once reaches the command once. */
#pragma once

#include "run.h"

struct signals {
        const struct run_plan *plan;
        int fd;           /* a signalfd(2) that does not block */
        int guardian;     /* the socket to it; -1: it is dead, and nothing is passed on */
        bool interrupted; /* by the terminal */
};

/* All of them, until signals_open. */
void signals_block(struct run_plan *plan);
/* Returns a signalfd(2) of those to take: all that can be caught, but for those of job control. -1: errno says why
 * not. */
int signals_open(const struct run_plan *plan);

/* A child of the parent; plan has it from then on. Before there is a watcher. */
void signals_start_probe(struct run_plan *plan);
/* For a parent that lives on. Else the signal probe ends with it. */
void signals_end_probe(struct run_plan *plan);

/* Passes on what has come, once it is clear who else got it. 0, or what to exit with: nothing was run yet, and nothing
 * will be. */
int signals_take(struct signals *signals);
/* For the guardian: until the parent has passed on what it got, or end_ms. */
void signals_wait_for_parent(const struct run_plan *plan, uint64_t end_ms);

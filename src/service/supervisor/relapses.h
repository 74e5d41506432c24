/* relapses.h - counts how often dlock itself had to act on a service, in order to tell people (ADD-ONS.md O20).
 *
 * In a "relapse", a service that has reached the phase "running" must be restarted by the supervisor, or leaves this
 * host because it is unhealthy here. The cause does not matter: it may have exited with 0, hung, or been stopped by a
 * script. A restart by systemd is no relapse, and neither is a move that only a person has asked for.
 *
 * Relapses form a "series" while they keep their rhythm. Each host reports its series also as a standby, and the list
 * of problems adds them up. All times are on CLOCK_MONOTONIC. */
#pragma once

#include "mark_choice.h"

/* It begins as all zero. */
struct relapses {
        uint64_t count;       /* in the present series */
        uint64_t interval_ms; /* for how long the service usually lasts, from a start by dlock to the next relapse */
        uint64_t ends_at_ms;  /* when the series ends, unless another relapse follows */
        bool has_run;         /* the phase has been "running" since the grant, and since the last relapse */
        uint64_t ran_at_ms;   /* when it last was */
        bool wants_move;      /* the service has made this holder unhealthy */
};

/* started_at_ms is when the host got the lock, or the supervisor last started the service. */
void relapses_note_restart(struct relapses *relapses, uint64_t started_at_ms, uint64_t now_ms);
/* Each look ends with one of these two. */
void relapses_note_holder(struct relapses *relapses, enum service_phase phase, enum mark_action mark, uint64_t now_ms);
void relapses_note_standby(struct relapses *relapses, enum service_fitness fitness, uint64_t started_at_ms,
                           uint64_t now_ms);
/* Returns 0 if the series is over. */
uint64_t relapses_count(const struct relapses *relapses, uint64_t now_ms);

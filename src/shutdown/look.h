/* look.h - one look at systemd's jobs, which decides whether dlock must keep running (SAFETY.md M12). */
#pragma once

#include "shutdown/manager.h"

enum shutdown_state {
        SHUTDOWN_NONE,           /* the host is not shutting down: only dlock is being stopped */
        SHUTDOWN_PROGRAM_LEFT,   /* a service or a scope has yet to stop */
        SHUTDOWN_NODE_MUST_STOP, /* so it is, but a node cannot serve on (format/serves_on.h) */
        SHUTDOWN_PROGRAMS_GONE,
};

struct shutdown_look {
        enum shutdown_state state;
        char unit[LIMIT_UNIT_BYTES + 1]; /* that program or node */
};

/* The caller fills this struct with zeros, passes it to each look, and frees it with shutdown_wait_done(). */
struct shutdown_wait {
        struct manager manager;
        struct manager_jobs told_nodes; /* their stop jobs */
};

/* During a shutdown, it also sends SIGUSR2 to each running node, once. Returns 0 or -errno. */
int shutdown_look(struct shutdown_wait *wait, struct shutdown_look *ret_look);
void shutdown_wait_done(struct shutdown_wait *wait);

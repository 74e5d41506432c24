/* keeper.h - keeps a lock for another process, such as the shell that runs a script, until that process ends. */
#pragma once

#include "lease.h"

/* The caller sets the first four fields. */
struct keeper {
        const struct tool *tool;
        const struct terms *terms;
        pid_t pid;        /* of --hold-for */
        const char *lock; /* the first, of several */
        struct lease_times times;
        int process; /* pidfd: the number may belong to another process later */
};

/* Finds the process of --hold-for and plans the lease. 0, or what to exit with after a line on standard error. */
int keeper_begin(struct keeper *keeper);
/* Renews the granted lease in a process of its own, which has none of this one's files. 0, or -errno. */
int keeper_start(const struct keeper *keeper, const char *client, const struct dlock_answer *granted);

/* supervise.h - runs the command of "dlockctl run" under its lock, and stops it before the lock can go to another host.
 *
 * This code runs in the guardian. That is a child of the parent, the process which the user has started.
 *
 * The lock is a lease: it ends at a deadline, which each renewal moves. If the renewals fail, the library calls the
 * lock lost so early that the command can be dead by then:
 *
 *     SIGTERM --- times.grace_ms ---> SIGKILL --- times.margin_ms ---> deadline
 *
 * If the guardian dies or hangs, the parent kills the command. If both do, a third process does it, the watcher. For
 * these two, the guardian keeps three facts up to date in shared memory (plan->shared): the deadline, the phase that
 * the run has reached, and the ending. The ending is the result that the release of a job's lock reports to the
 * cluster.
 *
 * All points in time are those of clock_boottime_ms(). */
#pragma once

#include "parent_link.h"
#include "tie.h"

/* supervise_run() borrows all of this. */
struct supervision_setup {
        const struct run_plan *plan; /* the options and the times */
        struct parent_link *parent;  /* tells whether the parent is ready or gone, and whether a signal came */
        struct child *child;         /* the processes of the command */
        struct lease *lease;         /* the connection to the cluster */
        struct dlock_hold *hold;     /* knows the deadline, and renews the lease during dlock_process() */
        const struct tie *tie;       /* tells whether the service of --with has left */
        bool is_recorded;            /* the command is a job, whose ending the cluster records */
        uint64_t keep_until_ms;      /* the end of --hold-at-least */
        int sigchld_fd, timer_fd;    /* a signalfd(2) and a timerfd, neither of which blocks */
};

/* The guardian cannot know when the command has ended, but only when it has seen that. It may have been paused. */
enum own_end {
        OWN_END_NONE,    /* the command was not run, or was stopped */
        OWN_END_IN_TIME, /* it was seen before the deadline */
        OWN_END_LATE,
};

struct run_result {
        struct conclusion conclusion; /* the exit status of dlockctl, and a message or "" */
        bool is_unused;               /* the command was not run */
        bool is_lock_lost;
        bool was_kept; /* for --hold-at-least, after the end of all processes */
        enum own_end own_end;
        const char *end_note;  /* a remark for the record of a job, or NULL; it needs no free() */
        const char *leftovers; /* a message about processes that outlived the command, or NULL; it needs no free() */
        bool are_leftovers_an_error;
};

/* Returns when all processes have ended, and the lock is no longer needed. The caller then releases it. */
struct run_result supervise_run(const struct supervision_setup *setup);

/* If the lease is not renewed, all processes must be told to stop this long before its deadline. */
static inline uint32_t time_to_stop_ms(const struct run_plan *plan)
{
        return plan->times.margin_ms + (run_kills_at_once(plan) ? 0 : plan->times.grace_ms);
}

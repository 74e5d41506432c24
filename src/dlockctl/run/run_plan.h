/* run_plan.h - what "dlockctl run LOCK COMMAND" works out from its options, before anything starts.
 *
 * The lock is a lease: it ends after its ttl, unless it is renewed. If the renewals fail, the command gets SIGTERM and
 * later SIGKILL, both before that end. So the times for this stop must fit into the ttl.
 *
 * With --at, --every, --once-per or --once-for, the command is a job. Cron or a timer starts it on several hosts, and
 * only one of them runs it. These options imply others, such as a wait for the lock, or a longer ttl. */
#pragma once

#include <signal.h>
#include <string.h>

#include "dlockctl/jobs/schedule.h"
#include "dlockctl/lease/lease.h"

/* This variable tells a run inside a job the ttl of that job. */
#define RUN_JOB_TTL "DLOCK_JOB_TTL_MS"

/* The options as the user has typed them (run_options.c). One that is not given is 0 or NULL. */
struct run_options {
        struct terms terms; /* those that run shares with lock and hold, such as --wait and --ttl */
        const char *at, *once_for, *on_lost, *with;
        uint64_t every_ms, late_after_ms, hold_at_least_ms;
        uint32_t table_hash; /* of the command, for a job of a named table; otherwise 0 */
        bool standby, ignore_leftovers;
        int conflict_code;          /* -1: not given */
        const char *corrected_line; /* if the name of the lock looks forgotten: the command line with one */
};

/* What happens first when the lock is lost. */
enum on_lost {
        ON_LOST_TERM,
        ON_LOST_KILL,
        ON_LOST_SHELL, /* options->on_lost is run as a shell command */
};

/* The process that the user has started, the parent, makes the plan. The other processes of run.h inherit a copy. All
 * that it points to lives until the process ends. */
struct run_plan {
        const struct tool *tool; /* the global options */
        const struct run_options *options;
        struct terms terms;       /* options->terms, plus what the options of a job imply */
        struct lease_times times; /* the ttl that is really used, and the times for the stop */
        struct schedule schedule; /* of --at */
        const char *lock;         /* the name of the lock, or of the first of several */
        const char *label;        /* the names of all locks, for messages */
        char **command;
        const char *program;   /* the file of the command */
        const char *directory; /* with --at: the working directory, if it can be entered by this path; or NULL */
        enum on_lost on_lost;
        char client[ID128_TEXT_BYTES]; /* the id under which the cluster knows this run */
        pid_t parent, group;           /* the parent's pid, and its process group, which the command joins */
        struct run_shared *shared;     /* memory that all these processes share */

        /* The parent adds these fields when it starts the other processes. */
        bool shares_group;  /* its group may have other processes, such as a calling script */
        pid_t signal_probe; /* tells which signals reach the command directly (signal_probe.h) */
        sigset_t mask;      /* the signal mask for the command */
        bool ignores_child; /* SIGCHLD was ignored at the start, so the command ignores it too */
        int watcher;        /* a socket whose closing tells the watcher that the others are dead */
};

/* operands are the lock and the words of the command. Returns 0, or the exit status after a line on standard error. If
 * the options of a job or the times are wrong, it ends the process instead. If only the program cannot be run, the plan
 * is valid except for plan->program and plan->shared. */
int run_make_plan(struct run_plan *plan, struct tool *tool, char **operands);

/* With --with, only the command may keep a disk of the service busy. tie_begin() returns to the directory. */
void run_leave_directory(const struct run_plan *plan);

/* With --on-lost kill, no time is needed between SIGTERM and SIGKILL. */
static inline bool run_kills_at_once(const struct run_plan *plan)
{
        return plan->on_lost == ON_LOST_KILL;
}

static inline bool run_is_job(const struct run_plan *plan)
{
        return plan->terms.period_ms != 0 || plan->options->at;
}

/* guardian.h - the state of the guardian, which guardian.c and supervise.c share.
 *
 * The parent is the process that the user started. It sends orders to the guardian over a socket, and gets news back.
 * If the guardian dies or hangs, the parent takes over, or else a third process called the watcher (run.h). For that,
 * the guardian keeps these facts in plan->shared, which is memory that all three can read: the token, the deadline of
 * the lease, the phase that the run has reached, and the ending, which is the result that a job's release records. */
#pragma once

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "dlockctl/lease/loss.h"
#include "dlockctl/lease/spawn.h"
#include "job.h"

/* Processes that outlive the command are its leftovers. They get this long to end by themselves, because one may be the
 * child of sendmail that delivers a mail. */
#define LINGER_MS 2000
#define LINGER_JOB_MS 10000

/* The stages in which the guardian stops the command's processes. */
enum stage {
        STAGE_RUNNING,
        STAGE_STOPPING, /* all processes got SIGTERM, or the command of --on-lost runs */
        STAGE_KILLING,
        STAGE_KEEPING, /* all processes have ended; --hold-at-least is not over */
};

struct guardian {
        const struct run_plan *plan;
        enum stage stage;
        struct run_report report; /* the last message to the parent */
        int parent_fd, sigchld_fd, timer_fd;

        enum { PARENT_PREPARING, PARENT_READY, PARENT_GONE } parent;
        /* When the parent last passed on a signal that asks the run to end, such as SIGTERM. */
        enum { SIGNAL_NONE, SIGNAL_BEFORE_RELEASE, SIGNAL_DURING_RELEASE } stop_signal;

        enum { COMMAND_NOT_BEGUN, COMMAND_RUNNING, COMMAND_ENDED } command;
        struct spawned process;              /* it waits until the parent is ready, and then executes the command */
        struct tree tree;                    /* that process and all its descendants */
        int exit_status;                     /* once the command has ended: as a shell would report it */
        bool was_signaled;                   /* a signal has ended it */
        char leftovers[RUN_LEFTOVERS_BYTES]; /* the names of the processes that it left behind */
        const char *end_note;                /* for the record of the run (format/note.h); NULL: none */

        enum { LOCK_HELD, LOCK_LOST_DURING_COMMAND, LOCK_LOST_AFTER_COMMAND } lock;
        struct lease lease;      /* sends the requests; after a refusal, it has the exit status and the message */
        struct job_start start;  /* decides whether a job runs or is skipped */
        struct dlock_hold *hold; /* renews the lease, and knows its deadline */
        struct loss loss;        /* asks when another client can get the lost lock */
        char loss_reason[ERROR_BYTES / 2];
        uint64_t lost_at_ms;

        uint64_t lock_memory_at_ms; /* UINT64_MAX: the command has not begun, or the memory is locked */
        uint64_t stop_leftovers_at_ms;
        uint64_t kill_at_ms;
        uint64_t keep_until_ms; /* --hold-at-least */
        uint32_t pause_ms;      /* between two checks whether the last processes have ended */
};

/* Sets the exit status and message of the parent. A later call replaces them. */
void _printf_(3, 4) guardian_report(struct guardian *guardian, int code, const char *format, ...);
/* Reads the orders of the parent, and notices its end. */
void guardian_read_orders(struct guardian *guardian);
/* Runs the command, and returns when the lock is no longer needed. The report then has the result. */
void guardian_supervise(struct guardian *guardian);

/* The release of a job's lock says how the run ended. The parent may have to send it, so this stores the result in
 * shared memory. It is RUN_END_UNUSED from the grant on, RUN_END_STOPPED once the command begins, and RUN_END_EXITED if
 * that ends by itself. A failed exec sets it back to RUN_END_UNUSED. */
static inline void share_run_end(const struct guardian *guardian, enum run_end_kind kind, int status)
{
        const struct run_end ending = { (uint8_t)kind, .status = (uint8_t)status, .signaled = guardian->was_signaled };

        if (run_job_is_recorded(&guardian->start))
                atomic_store(&guardian->plan->shared->ending, ending);
}

static inline uint64_t linger_ms(const struct guardian *guardian)
{
        return run_is_job(guardian->plan) ? LINGER_JOB_MS : LINGER_MS;
}

/* If the lease is not renewed, all processes must be told to stop this long before its deadline. */
static inline uint32_t time_to_stop_ms(const struct run_plan *plan)
{
        return plan->times.margin_ms + (run_kills_at_once(plan) ? 0 : plan->times.grace_ms);
}

/* start.h - what all kinds of jobs share on their way to a run: the result of a step, and the read of the job.
 *
 * Cron or a timer starts the same "dlockctl run" on several hosts, and only one of them must do the work. Each of these
 * processes is called a start. The cluster keeps a record of the job and its last runs (struct job, report/jobs.h). */
#pragma once

#include "report/jobs.h"
#include "dlockctl/run/run.h"

/* The timeout of a read that the start can do without. */
#define OPTIONAL_READ_MS 2000

struct start {
        const struct run_plan *plan; /* the options, and what follows from them */
        struct lease *lease;         /* the connection to the cluster */
};

enum step_kind {
        STEP_GO,    /* the start goes on */
        STEP_AGAIN, /* it has met an obstacle that may pass */
        STEP_END,   /* it ends without a run, because it is skipped or has failed for good */
};

struct step {
        enum step_kind kind;
        struct conclusion conclusion; /* except with STEP_GO: the exit status and the message for the user */
};

static inline struct step step_go(void)
{
        return (struct step){ .kind = STEP_GO };
}

static inline struct step step_again(struct conclusion conclusion)
{
        return (struct step){ .kind = STEP_AGAIN, .conclusion = conclusion };
}

static inline struct step step_end(struct conclusion conclusion)
{
        return (struct step){ .kind = STEP_END, .conclusion = conclusion };
}

/* For a request that has failed. A held lock or an outage may pass, but a rejection or a local error will not. */
static inline struct step step_again_unless_fatal(struct conclusion failure)
{
        return failure.code == LEASE_EXIT_FAILED ? step_end(failure) : step_again(failure);
}

/* Returns a conclusion with the message "LOCK: nothing was run: REASON". */
struct conclusion start_conclude_not_run(const struct start *start, int code, const char *reason);

/* A local read gets what this host's node has. A consistent one is confirmed by the leader. */
enum job_read { READ_LOCAL, READ_CONSISTENT };

struct job_reading {
        enum dlock_outcome outcome; /* DLOCK_YES if the read has succeeded; a local error counts as DLOCK_NO */
        struct conclusion failure;  /* otherwise: why not */
        struct job job;             /* all zero if the cluster has no record */
        bool lacks_leader;          /* the node has not heard a leader lately, so its record may be out of date */
};

struct job_reading start_read_job(const struct start *start, enum job_read kind, uint32_t timeout_ms);

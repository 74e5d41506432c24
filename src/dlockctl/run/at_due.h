/* at_due.h - "dlockctl run --at SCHEDULE" finds out whether its job is due.
 *
 * Cron or a timer starts that command on several hosts. Each such process is a "start", and struct start has its
 * options (plan) and its connection to the cluster (lease). For each "due time" of the schedule, only one start is to
 * run the job. The others skip it, and exit with status 0.
 *
 * The cluster's record of the job says which due time has had its run. due_judge() compares that with this host's
 * clock. at_due.c fetches both for it, and acts on the verdict. */
#pragma once

#include "start.h"

/* A start has one of these for all its checks. */
struct due_checker {
        const struct start *start;
        bool has_registered_host; /* it begins as false, and only at_due.c uses it */
};

struct due_check {
        struct job job;           /* the cluster's record of the job; all zero if there is none */
        bool lacks_leader;        /* the node that has sent it has not heard a leader lately */
        struct due_start times;   /* the due times around now: the latest one ("due"), the one before, and the next */
        enum due_verdict verdict; /* whether the latest due time needs a run */
};

/* Reads the job from this host's node, and judges the latest due time. On the way, it tells the cluster that this host
 * starts the job, even if somebody has removed it. The result has one of these kinds:
 *
 *     STEP_GO      The due time needs a run, or may need one soon. *ret_check is set.
 *     STEP_AGAIN   The cluster cannot tell now.
 *     STEP_END     The start is skipped, or has failed for good.
 *
 * The last two carry a conclusion, which is an exit status and a message for the user. */
struct step at_check_due(struct due_checker *checker, struct due_check *ret_check);

/* Returns false for a new job, and for one that has so far run with --every or --once-per instead of --at. */
static inline bool at_has_schedule(const struct job *job)
{
        return job->schedule[0] != '\0';
}

/* Returns true if another host runs the job with --until-success, and may still fail. */
static inline bool at_may_have_to_take_over(const struct due_check *check)
{
        return check->verdict == DUE_STAND_BY; /* this verdict is unrelated to --standby */
}

/* The record of a job lists its hosts. Before the first run there is no record, so at_check_due() cannot add this host.
 * Call this when a run has been recorded, to make up for that. */
void at_register_host_if_missing(struct due_checker *checker, const struct due_check *last_check);

/* Returns a time such as "Sun 2027-03-28 03:00 CEST". It is valid until the enclosing PHRASE_SCOPE ends. */
const char *at_format_time(const struct run_plan *plan, uint64_t wall_ms);

/* grant.h - the lock of "dlockctl run", from its grant to its release.
 *
 * The lock is a lease, which expires by itself. So one attempt to release it is usually enough. But a job is a command
 * that starts on several hosts, of which only one is to run it. Its release also carries the result of the run, the
 * "ending". If that got lost, the job might run again, or count as late. So there are four cases:
 *
 *     situation                                         the release is
 *     the cluster needs the ending of a job             repeated until a node answers
 *     a signal has asked the run to end                 sent once, with a short timeout
 *     the lock is lost, and its lease is over           not sent, unless its answer decides the exit status
 *     any other                                         sent once
 *
 * This code runs in a child of the process that the user has started, the parent. If the child dies, the parent sends
 * the release. So the token, the session, the ending and the phase of the run are in shared memory (plan->shared). */
#pragma once

#include "job.h"
#include "supervise.h"

/* The caller lends the first four fields, and grant.c sets the others. */
struct grant {
        const struct run_plan *plan; /* the options, and what follows from them */
        struct lease *lease;         /* sends the requests; each release carries lease->ending */
        struct parent_link *parent;  /* tells whether the parent is gone, and whether a signal came */
        const struct job_start *job; /* tells whether the cluster records this run */

        uint64_t token;   /* names the grant */
        uint64_t session; /* closing it releases several locks together; a single lock has LEASE_NO_SESSION */
        uint64_t granted_at_ms;
        struct dlock_hold *hold;   /* renews the lock, and knows when it would expire */
        bool has_repeated_release; /* an earlier release got no answer, and may have succeeded */
};

/* Takes the cluster's yes, begins the renewals, and returns STEP_GO. One of the two functions below must follow. After
 * a failure, it releases the lock itself, and returns STEP_END with the exit status and the message. */
struct step grant_accept(struct grant *grant, const struct dlock_answer *answer);
/* Releases the lock of a job that has not run, before a new attempt. */
void grant_release_before_retry(struct grant *grant);
/* Releases the lock for good. Returns the result, with any new failure in its message. If the release shows that the
 * command may have run without its lock, the exit status becomes LEASE_EXIT_LOST. */
struct run_result grant_finish(struct grant *grant, struct run_result result);

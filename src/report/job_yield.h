/* job_yield.h - finds a host on which a job keeps failing, and lets the other hosts go first.
 *
 * Several hosts start the same job, and the first to get its lock runs it. A host where the job has failed "yields": it
 * starts a little later, so that another host gets the next run.
 *
 * A host is "broken" if the job keeps failing there, although it succeeds elsewhere. In these examples, time runs from
 * left to right. "a-" is a failed run on the host a, and "b+" a successful one on b.
 *
 *   a- b+ a- b+ a- b+   a is broken: it has failed three times (LIMIT_JOB_FAILURES), while b has succeeded
 *   a- a- a-            a is not broken, because nothing shows that the job works elsewhere
 *   a- b- a- b- a- b+   a is not broken: b has failed along with it and has recovered, so the cause was "shared"
 *
 * These functions only read job->runs, the last LIMIT_JOB_RUNS runs. The newest has the index 0, so a higher index is
 * further in the past. A run has succeeded (JOB_OK), goes on (JOB_RUNS), or has failed. Results point into the job. */
#pragma once

#include "report/jobs.h"

struct broken_host {
        const struct job_run *first_failure; /* since its last success; NULL: no host is broken */
        size_t failures;                     /* since its last success */
};

/* Returns the newest run of this host that has ended, or NULL. */
const struct job_run *job_hosts_last_run(const struct job *job, const char *name);
/* If several hosts are broken, this finds the one that has failed last. */
struct broken_host job_hosts_find_broken(const struct job *job);
/* Returns true if this host must let the others try the job first. */
bool job_hosts_must_yield(const struct job *job, const char *name);
/* The hosts that yield take turns, and the one whose last run is oldest goes first. Returns how many of them come
 * before this host. */
size_t job_hosts_count_ahead(const struct job *job, const char *name);

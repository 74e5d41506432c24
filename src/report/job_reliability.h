/* job_reliability.h - recognizes a job that fails again and again, with successes in between.
 *
 * An ordinary failure is over with the next success. But a job that fails every other time would then cause endless
 * messages, so it gets one lasting problem instead (ADD-ONS.md O13). A job is unreliable if all of this holds:
 *
 * 1. It has at least 5 failures that no retry has repaired.
 * 2. Its failures form at least 3 series. A "series" is one or more failures in a row: "fail fail ok fail" has two.
 * 3. It has not succeeded 10 times since the last failure, and no person has dismissed its trouble, as by a reset.
 * 4. The failures are not just one outage of one host.
 * 5. The unrepaired failures are at least a quarter of its runs. If only this is lacking, the job is "doubtful". */
#pragma once

#include "report/jobs.h"

enum job_reliability {
        JOB_RELIABLE,
        JOB_DOUBTFUL,  /* it fails too seldom for a new problem, and too often to end one */
        JOB_UNRELIABLE /* it fails again and again, with successes in between */
};

/* Sums up the stored runs of a job. */
struct job_failures {
        enum job_reliability reliability;
        size_t ended, failed;
        const struct job_run *newest, *oldest; /* of the failed runs; NULL: none */
};

/* Counts the failures in job->runs, and judges them. That array has the newest run first, so a higher index is further
 * in the past. The pointers of the result point into it. */
struct job_failures job_count_failures(const struct job *job);

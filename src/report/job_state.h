/* job_state.h - judges a job: its trouble, and the due times that it missed.
 *
 * dlockctl, the list of problems, the metrics and the dashboard only show what this file has decided. */
#pragma once

#include "report/jobs.h"

/* The most due times of one gap that are counted or listed. */
#define JOBS_MISSED_MAX 30

enum job_output { JOB_IN_TERMINAL, JOB_IN_JOURNAL, JOB_IN_MAIL };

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

/* Sets the fields that a node does not send, such as late, late_reason and condition. jobs_next calls it. */
void job_judge(struct job *job);
/* The newest run that has ended; NULL: none. */
const struct job_run *job_last_ended(const struct job *job);
/* Returns the index of that run in job->runs. If there is none, it is not below job->run_count. */
size_t job_last_ended_index(const struct job *job);
/* The run failed, was stopped, or is lost. Accepts NULL. */
bool job_run_has_failed(const struct job_run *run);
/* For a job without a problem: it has succeeded, and was not just removed or reset. */
bool job_has_recovered(const struct job *job);
/* For JOB_FAILING: when the first failure of the series ended. For a lost run, its start counts. */
uint64_t job_failing_since(const struct job *job);
/* Counts the failures in all stored runs, and judges them. */
struct job_failures job_count_failures(const struct job *job);
/* The last run, or another recent one, whose background processes were killed; NULL: none. */
const struct job_run *job_find_killing_run(const struct job *job);
bool job_is_of_root(const struct job *job);
/* True: root has run this job, and another user began this run. Without a rule, every user can take every name. */
bool job_run_is_foreign(const struct job *job, const struct job_run *run);
/* dlock does not keep the output. The unit of the last run tells where it is. */
enum job_output job_find_output(const struct job *job);

/* Lists the due times since the last run that can no longer run. With JOB_MISSED, the latest one also counts when its
 * grace is over. */
size_t jobs_missed_times(const struct job *job, uint64_t ret_wall_ms[JOBS_MISSED_MAX]);
/* The next due time that has not passed; 0: none is known. */
uint64_t jobs_next_wall_ms(const struct job *job);
/* Lists the due times that were missed before a run. If the schedule has changed since, only the first is known. */
size_t jobs_missed_before(const struct job *job, const struct job_run *run, uint64_t ret_wall_ms[JOBS_MISSED_MAX]);

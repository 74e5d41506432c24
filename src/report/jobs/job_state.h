/* job_state.h - judges a job from the record that a node has sent: is it late, is it failing, and whose is it?
 *
 * A job is a command that several hosts start, and one of them runs. Its record has these parts:
 *
 * - job->runs has the last runs. The newest has the index 0, and only that one can still be going on.
 * - An "age" is a time on the cluster's own clock. job->age_ms is now. The job is "late" from job->late_age_ms on.
 * - A job with a schedule must start its next run at job->due.next_age_ms, or at most job->grace_ms later.
 *
 * dlockctl, the list of problems, the metrics and the dashboard only show what this file has decided. */
#pragma once

#include "report/jobs/job_missed.h"
#include "report/jobs.h"

/* Sets the fields that a node does not send. jobs_next calls it once for each record. The main ones are:
 *
 * - late_reason says why the job is late. It is JOB_WELL if the job is not late.
 * - condition is what people are told. That is the same, except that a failed run is told at once, before the job is
 *   late, and that nothing is told about a paused or removed job. */
void job_judge(struct job *job);

/* Returns the newest run that has ended, or NULL. */
const struct job_run *job_last_ended(const struct job *job);
/* Returns the index of that run in job->runs. If there is none, it is not below job->run_count. */
size_t job_last_ended_index(const struct job *job);
/* Returns true if the run failed, was stopped, or is lost. Accepts NULL. */
bool job_run_has_failed(const struct job_run *run);
/* Returns true if a person has ended the job's trouble, as by a reset or a pause, and no run has succeeded since. */
bool job_was_dismissed(const struct job *job);
/* For a job without a problem: returns true if it has succeeded, and was not just removed or reset. */
bool job_has_recovered(const struct job *job);
/* For JOB_FAILING: returns the wall time at which the first of the failures in a row ended. */
uint64_t job_failing_since(const struct job *job);
/* Returns a recent run that left background processes behind, which were then killed; or NULL. */
const struct job_run *job_find_killing_run(const struct job *job);

bool job_is_of_root(const struct job *job);
/* True: root has run this job, and another user began this run. Without a rule, every user can take every name. */
bool job_run_is_foreign(const struct job *job, const struct job_run *run);

enum job_output { JOB_IN_TERMINAL, JOB_IN_JOURNAL, JOB_IN_MAIL };

/* dlock does not keep the output. The unit of the last run tells where it is. */
enum job_output job_find_output(const struct job *job);

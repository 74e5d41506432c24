/* job_state.h - judges a job from the record that a node has sent: is it late, or is it failing?
 *
 * A job is a command that several hosts start, and one of them runs. Its record has these parts:
 *
 * - job->runs has the last runs. The newest has the index 0, and only that one can still be going on.
 * - An "age" is a time on the cluster's own clock. job->age_ms is now. The job is "late" from job->late_age_ms on.
 * - A job with a schedule must start its next run at job->due.next_age_ms, or at most job->grace_ms later.
 *
 * dlockctl, the list of problems, the metrics and the dashboard only show what this file has decided. */
#pragma once

#include "report/job_missed.h"
#include "report/job_runs.h"
#include "report/jobs.h"

/* Sets the fields that a node does not send. jobs_next calls it once for each record. The main ones are:
 *
 * - late_reason says why the job is late. It is JOB_WELL if the job is not late.
 * - condition is what people are told. That is the same, except that a failed run is told at once, before the job is
 *   late, and that nothing is told about a paused or removed job.
 *
 * For example, a daily job is due at 02:00, with a grace of one hour. It has --until-success, without which a failed
 * run would make it late at once:
 *
 *     now     what has happened    late    late_reason   condition
 *     02:30   no run has begun     false   JOB_WELL      JOB_WELL
 *     02:30   its run has failed   false   JOB_WELL      JOB_FAILING
 *     05:00   no run has begun     true    JOB_MISSED    JOB_MISSED
 *     05:00   its run has failed   true    JOB_FAILING   JOB_FAILING */
void job_judge(struct job *job);

/* These return what job_judge sets as late and is_hidden. They do not read job->runs, so they also work after
 * job_record_skim. */
bool job_is_late(const struct job *job);
bool job_is_hidden(const struct job *job);

/* Returns true if a person has ended the job's trouble, as by a reset or a pause, and no run has succeeded since. */
bool job_was_dismissed(const struct job *job);
/* For a job without a problem: returns true if it has succeeded, and was not just removed or reset. */
bool job_has_recovered(const struct job *job);
/* True if the last run had --once-for and has succeeded, so that a start with the word in job->note is skipped. */
bool job_is_done_for_word(const struct job *job);

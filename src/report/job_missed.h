/* job_missed.h - lists the due times that a job has missed, and finds its next one.
 *
 * The cluster records only the first due time without a run. The later ones are computed here from
 * the job's schedule. */
#pragma once

#include "report/jobs.h"

/* The most due times of one gap that are counted or listed. */
#define JOBS_MISSED_MAX 30

/* Lists the due times since the last run that can no longer run. With JOB_MISSED, the latest one also counts when its
 * grace is over. */
size_t jobs_missed_times(const struct job *job, uint64_t ret_wall_ms[JOBS_MISSED_MAX]);
/* The next due time that has not passed; 0: none is known. */
uint64_t jobs_next_wall_ms(const struct job *job);
/* Lists the due times that were missed before a run. If the schedule has changed since, only the first is known. */
size_t jobs_missed_before(const struct job *job, const struct job_run *run, uint64_t ret_wall_ms[JOBS_MISSED_MAX]);

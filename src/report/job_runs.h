/* job_runs.h - plain facts about the recorded runs of a job: which have failed, and whose they are.
 *
 * job->runs has the last runs. The newest has the index 0, and only that one can still be going on. Returned pointers
 * point into that array. */
#pragma once

#include "report/jobs.h"

/* Returns the newest run that has ended, or NULL. */
const struct job_run *job_last_ended(const struct job *job);
/* Returns the index of that run in job->runs. If there is none, it is not below job->run_count. */
size_t job_last_ended_index(const struct job *job);
/* Returns true if the run failed, was stopped, or is lost. Accepts NULL. */
bool job_run_has_failed(const struct job_run *run);
/* For JOB_FAILING: returns the wall time at which the first of the failures in a row ended. */
uint64_t job_failing_since(const struct job *job);
/* Returns a recent run that left background processes behind, which were then killed; or NULL. */
const struct job_run *job_find_killing_run(const struct job *job);

/* Takes the user of a job or a run, such as "uid:33" or "guest uid:33". Returns PRINCIPAL_NO_UID for "tcp" and "". */
uint32_t job_user_uid(const char *user);
/* Returns the user of the schedule. Without one, it is root if root has run the job, or else the last user, or "". */
const char *job_find_owner(const struct job *job);
bool job_is_of_root(const struct job *job);
/* True: root has run this job, and another user began this run. A leader before 1.11.0 has allowed that. */
bool job_run_is_foreign(const struct job *job, const struct job_run *run);

enum job_output { JOB_IN_TERMINAL, JOB_IN_JOURNAL, JOB_IN_MAIL, JOB_IN_APPLICATION };

/* dlock does not keep the output. The unit of the last run tells where it is. */
enum job_output job_find_output(const struct job *job);

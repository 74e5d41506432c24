/* job_record.h - parses one job of the answer to DLOCK_OP_JOBS, which dlockd/clients/jobs.c writes.
 *
 * A job has one line "job", followed by one line "run" for each of its runs. Tabs separate the fields. Only a
 * job of a named table has DEPLOY, and only a run that has left a state has STATE:
 *
 *     job NAMES PERIOD SCHEDULE USER PAUSE HOSTS COMMAND_HASHES [DEPLOY [BARRED_HOSTS [PAUSER]]]
 *     run TOKEN START DURATION END STATUS HOST USER DUE_TIMES FLAGS [STATE]
 *
 * The first missing or malformed field makes a line "bad". All later fields then read as "" or 0, so one check at the
 * end is enough. An "age" is a time on the cluster's own clock, and job->age_ms is now. */
#pragma once

#include "report/jobs.h"

/* Reads the first job of *text, and moves *text behind it. Returns false if there is no job, or it is malformed.
 * *job may have been overwritten even then. */
bool job_record_read(const char **text, struct job *job);
/* The same, but it only counts the runs, which takes far less time. So job->runs is all zero. */
bool job_record_skim(const char **text, struct job *job);

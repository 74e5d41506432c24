/* job_words.h - puts the times, results and troubles of jobs into words.
 *
 * The caller frees none of the texts. They live until its PHRASE_SCOPE ends. */
#pragma once

#include "report/job_state.h"
#include "report/words.h"

/* "today 02:30", "yesterday 01:00", "Tuesday 02:42", "tomorrow 02:30", "2026-11-02 02:30" */
const char *jobs_when(uint64_t wall_ms);
/* "0.3 s", "8 s", "12 min"; "-" if ms is negative. */
const char *jobs_took(int64_t ms);
/* Rounded down: "90 s", "27 hours", "2 days" */
const char *jobs_span(uint64_t ms);
/* The words after "every": "day", "6 hours", "90 s" */
const char *jobs_interval(uint64_t ms);
/* "SIGKILL", "signal 34". A signal has ended the run. */
const char *jobs_signal(const struct job_run *run);
/* "ok", "failed, status 137 (SIGKILL)", "runs, usually for 9 min", and for a foreign run "ok, by USER" */
const char *jobs_result(const struct job *job, const struct job_run *run, const char *user);
/* For a paused job: "paused by root@web1 since today 09:30: migration" */
const char *jobs_describe_pause(const struct job *job);
/* For JOB_MISSED: "today 02:30", "Tuesday 02:30 and 2 more" */
const char *jobs_missed(const struct job *job);
/* What follows the name of the job: "failed on web2: status 3", "is late: no run for today 02:30" */
const char *jobs_trouble(const struct job *job, enum job_trouble trouble);
/* A name as the last word of a command line in a shell. */
const char *jobs_quote(const char *name);
/* The command that stops a hung run. */
const char *jobs_break_command(const char *name);

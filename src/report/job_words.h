/* job_words.h - the times, results and troubles of jobs in words. */
#pragma once

#include "report/job_state.h"

#define JOBS_WORDS_SIZE 96
#define JOBS_TROUBLE_SIZE (LIMIT_HOST_BYTES + 2 * JOBS_WORDS_SIZE)
/* A quote in a name takes four bytes. */
#define JOBS_QUOTED_SIZE (4 * LIMIT_LOCK_NAME_BYTES + 8)
#define JOBS_COMMAND_SIZE (JOBS_QUOTED_SIZE + JOBS_WORDS_SIZE)

/* Each of these returns its buffer. */

/* "0.3 s", "90 s", "2 min 5 s", "3 h 20 min", "2 d 4 h" */
const char *tool_duration(uint64_t ms, char buffer[48]);
/* "today 02:30", "yesterday 01:00", "Tuesday 02:42", "tomorrow 02:30", "2026-11-02 02:30" */
const char *jobs_when(uint64_t wall_ms, char buffer[JOBS_WORDS_SIZE]);
/* "0.3 s", "8 s", "12 min"; "-" if ms is negative. */
const char *jobs_took(int64_t ms, char buffer[JOBS_WORDS_SIZE]);
/* Rounded down: "90 s", "27 hours", "2 days" */
const char *jobs_span(uint64_t ms, char buffer[JOBS_WORDS_SIZE]);
/* The words after "every": "day", "6 hours", "90 s" */
const char *jobs_interval(uint64_t ms, char buffer[JOBS_WORDS_SIZE]);
/* "SIGKILL", "signal 34"; "" if no signal ended the run */
const char *jobs_signal(const struct job_run *run, char buffer[JOBS_WORDS_SIZE]);
/* "status 3", "status 137 (SIGKILL)" */
const char *jobs_status(const struct job_run *run, char buffer[JOBS_WORDS_SIZE]);
/* "ok", "failed, status 1", "runs, usually for 9 min", and for a foreign run "ok, by USER" */
const char *jobs_result(const struct job *job, const struct job_run *run, const char *user,
                        char buffer[JOBS_WORDS_SIZE]);
/* For JOB_MISSED: "today 02:30", "Tuesday 02:30 and 2 more" */
const char *jobs_missed(const struct job *job, char buffer[JOBS_WORDS_SIZE]);
/* Why the job is late, after its name: "failed on web2: status 3", "is late: no run for today 02:30" */
const char *jobs_trouble(const struct job *job, char buffer[JOBS_TROUBLE_SIZE]);
/* The same for a trouble that has not made the job late yet. */
const char *jobs_describe_trouble(const struct job *job, enum job_trouble trouble, char buffer[JOBS_TROUBLE_SIZE]);
/* A name as the last word of a command line in a shell. */
const char *jobs_quote(const char *name, char buffer[JOBS_QUOTED_SIZE]);
/* The command that stops a hung run. quoted is a result of jobs_quote. */
const char *jobs_break_command(const char *quoted, char buffer[JOBS_COMMAND_SIZE]);

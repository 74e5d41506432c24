/* jobs.h - dlockctl jobs: tells people whether their jobs ran.
 *
 *   list.c      the table of all jobs, and the runs of one job
 *   alarm.c     --alarm: tells the programs in /etc/dlock/alarm.d which jobs are late
 *   wording.c   times and results in words, for both
 *
 * report/jobs.h reads the jobs, and decides which of them are late. */
#pragma once

#include "dlockctl/tool.h"
#include "report/jobs.h"

#define JOBS_WORDS_SIZE 64
/* A quote in a name takes four bytes. */
#define JOBS_QUOTED_SIZE (4 * LIMIT_LOCK_NAME_BYTES + 8)

extern const char jobs_details[];
int command_jobs(struct tool *tool, char **operands);
/* Returns the exit status. */
int jobs_alarm(const struct tool *tool);

/* As jobs_ask. Returns 0, or the exit status after a message. */
int jobs_read(const struct tool *tool, const char *name, bool consistent,
              void (*each)(const struct job *job, void *data), void *data);

/* Each of these returns its buffer. */

/* "today 02:30", "yesterday 01:00", "Tuesday 02:42", "2026-11-02 02:30" */
const char *jobs_when(uint64_t wall_ms, char buffer[JOBS_WORDS_SIZE]);
/* "0.3 s", "8 s", "12 min"; "-" if ms is negative. */
const char *jobs_took(int64_t ms, char buffer[JOBS_WORDS_SIZE]);
/* Rounded down: "90 s", "27 hours", "2 days" */
const char *jobs_span(uint64_t ms, char buffer[JOBS_WORDS_SIZE]);
/* The words after "every": "day", "6 hours", "90 s" */
const char *jobs_interval(uint64_t ms, char buffer[JOBS_WORDS_SIZE]);
/* "ok", "failed, status 1", "runs, usually for 9 min", "ok, by uid:1000" */
const char *jobs_result(const struct job *job, const struct job_run *run, char buffer[JOBS_WORDS_SIZE]);
/* A name as the last word of a command line in a shell. */
const char *jobs_quote(const char *name, char buffer[JOBS_QUOTED_SIZE]);

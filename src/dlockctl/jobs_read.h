/* jobs_read.h - reads jobs for a command. The functions return 0, or the exit status after a message. */
#pragma once

#include "report/jobs.h"
#include "tool.h"

/* name NULL: all jobs. */
int jobs_read(const struct tool *tool, const char *name, bool consistent,
              void (*each)(const struct job *job, void *data), void *data);
/* An unknown job is all zero. */
int jobs_read_one(const struct tool *tool, const char *name, bool consistent, struct job *ret_job);

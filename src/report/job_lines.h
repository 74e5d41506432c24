/* job_lines.h - the lines below the runs of one job: its schedule, its trouble, and what to do next.
 *
 * "dlockctl jobs JOB" and the dashboard both show them. The caller frees none of the texts: they are phrases. */
#pragma once

#include "report/jobs.h"

/* The most lines that a job has. */
#define JOB_LINES_MAX 16

/* "Repeat: dlockctl reset-period backup, then start it on any host" has a title, a command, and a text after it. A
 * part that a line lacks is "". */
struct job_line {
        const char *title;
        const char *before, *command, *after;
};

struct job_lines {
        struct job_line all[JOB_LINES_MAX];
        size_t count;
};

/* own_command says what this host would run, such as "as root on this host: backup.sh". NULL: that is not known. */
struct job_lines job_lines_make(const struct job *job, const char *own_command);
/* Returns the whole line. */
const char *job_line_join(const struct job_line *line);

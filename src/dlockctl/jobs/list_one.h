/* list_one.h - what "dlockctl jobs JOB" shows of one job: its last runs, its trouble, and what to do next.
 *
 * A job is a command that several hosts start, and that one of them runs under a lock. The cluster records its runs in
 * a struct job (report/jobs.h), newest first. A text that the job lacks is "" there. There are two kinds of jobs:
 *
 *   - One with a schedule runs at each "due time". A due time without a run is "missed".
 *   - Any other runs once in a period, such as that of --every (expect_ms), or once for a word (once_for).
 *
 * A job is "late" if its success is overdue, so that a person should look at it. */
#pragma once

#include "jobs.h"

void list_one_print(const struct job *job);
/* Prints the job as JSON, with its command if this host has that. */
void list_one_print_json(const struct job *job);

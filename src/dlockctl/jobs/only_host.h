/* only_host.h - decides whether "job apply" skips a job or a table that follows a line "only HOST".
 *
 * An export writes that line before what no other host has, because it may be the work of that one host
 * (export/export.h). The line only keeps another host from getting something new. A host that has the job, or a job of
 * the table, applies it as usual. Otherwise --remove would delete it there (ADD-ONS.md L71). */
#pragma once

#include "crontab.h"

/* Each function takes the file just after it has read a line, and the job of that line, whose name may be NULL. */

/* Returns true for the line of such a plain job, and for all lines of such a table. */
bool only_host_skips(const struct crontab *file, const struct job_setup *job);
/* Says what was skipped, once for each plain job and each table. */
void only_host_warn(const struct crontab *file, const struct job_setup *job);
/* After a line "require FILE": returns true if this host will not newly get the next job, and so needs no such file. */
bool only_host_waives_requirement(const struct crontab *file);

/* export.h - reads the jobs of this host for an export. "dlockctl job export" prints them as a file for "job apply",
 * and "dlockctl export" puts that file into its script.
 *
 * Some jobs do the work of one host, such as its upgrade. Another host that ran such a job would do the wrong work, and
 * the run would count. Neither a name nor a command tells that, but the cluster knows the hosts of each job. So a job
 * that no other host has gets the line "only HOST", and "job apply" installs it on no other host. A table is applied as
 * a whole, so it gets that line if no other host has any of its jobs. A person overrides this by --share
 * (ADD-ONS.md L70).
 *
 * All strings are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "dlockctl/jobs/setup.h"
#include "notes.h"

struct exported_jobs {
        struct job_setup *all; /* in the order of the file */
        size_t count;
        bool lacks_some;     /* an installed job is left out */
        bool is_outdated;    /* this host has missed a deploy of one of its tables */
        bool is_unconfirmed; /* the cluster has not answered, so no other host is known to have a job */
};

/* Adds a note for each job and file that stays behind. A file that cannot be read ends the command, because
 * "job apply --remove" at the end of a pipe would delete the missing jobs. So does a pattern that matches nothing.
 * The caller frees the result with exported_jobs_done(). */
struct exported_jobs exported_jobs_read(struct tool *tool, const struct job_shares *shares, struct export_notes *notes);
void exported_jobs_done(struct exported_jobs *jobs);

/* Returns the lines of the file for the job with this index. The first job has the index 0. */
const char *exported_jobs_format(const struct exported_jobs *jobs, size_t index);

#define JOB_SHARES_EXPECTED "up to " TEXT_OF(JOB_SHARES_MAX) " names or patterns"
/* Appends a value of --share. Returns false if there are too many. */
bool job_shares_add(struct job_shares *shares, const char *pattern);

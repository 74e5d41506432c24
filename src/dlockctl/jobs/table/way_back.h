/* way_back.h - keeps work that has moved into a named table from also running as a plain job (ADD-ONS.md L31).
 *
 * That would happen after a rollback to the plain file, after the old "job add", or after "job resume" for the name
 * that was left behind. The way out of a table mirrors the way in (plain_jobs.h): a person first pauses the old job.
 *
 * Each check returns false after messages. A failed request ends dlockctl. */
#pragma once

#include "dlockctl/jobs/apply_plan.h"

/* Checks the plain jobs that these steps add or change. */
bool way_back_check_steps(const struct tool *tool, const struct apply_steps *steps);
/* Checks a job of "job add". */
bool way_back_check_job(const struct tool *tool, const struct job_setup *setup);
/* Checks a paused job, which may be plain or in a table. */
bool way_back_check_resume(const struct tool *tool, const struct job *paused);

/* Some pairs pass all checks: a restore has lost a pause, one file has both jobs, or they are older than the checks.
 * And a rollback has no effect while its job is still paused. This warns of both, given the records of a file's jobs.
 */
void way_back_warn_of_pairs(const struct tool *tool, const struct job *applied, size_t count);

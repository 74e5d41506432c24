/* former_jobs.h - relates the jobs that come into a named table to those that it has deleted.
 *
 * A file does not say that a job was renamed. If a deleted job has the user and the command of one that comes, it
 * surely was. Otherwise it may have been renamed and edited at once, and only a person knows. */
#pragma once

#include "deploy.h"

/* The state of a table between the deletions of a deploy and its declarations. */
struct handover {
        const struct deploy *deploy;
        struct table_records records; /* read after the deletions */
        struct apply_steps coming;
};

/* True if the job is deleted, and does not simply come back. So its work may go on under another name. */
bool former_job_may_be_renamed(const struct handover *handover, const struct table_record *record);
/* Returns the id of the pause that a job must take over from its former name, or 0 (ADD-ONS.md L25). */
uint64_t former_job_find_pause(const struct handover *handover, const struct apply_step *coming);
/* Returns the time up to which the coming jobs count all due times as done. That is now, or a little later. */
uint64_t former_jobs_find_end_ms(const struct handover *handover);
/* Tells of the due times up to then that no name runs, and of pauses that no new name takes over. */
void former_jobs_warn(const struct handover *handover, uint64_t end_wall_ms);

/* job_table.h - the rules for a job that belongs to a named table, such as "shop::bill" (ADD-ONS.md L24, L25).
 *
 * Any host can bring a plain job back, or change its schedule, just by starting it. In a named table, only a deploy
 * can. So a host with an old file does no harm. A deploy holds the table's lock, and sends two kinds of requests:
 *
 *   LOCK_DUE_DEPLOY   declares a job, with the hash of its command. job_declare.c applies it
 *   LOCK_DUE_DELETE   marks a job as removed. Its hosts stay on its list until each has deleted its timer
 *
 * The parameter "table" is the table of all locks, as everywhere in lock/. */
#pragma once

#include "lock/job.h"

static inline bool lock_job_is_in_table(const struct lock_job *job)
{
        return job->deployed_hash != 0;
}

static inline bool lock_job_is_deleted(const struct lock_job *job)
{
        return lock_job_is_in_table(job) && job->state.is_removed;
}

/* True if the hold that a DEPLOY or DELETE names still has the lock of the job's table. */
bool lock_job_table_is_held(const struct lock_table *table, const struct lock_fields *asked);

/* False if the request would take a job into or out of a table without the right to. */
bool lock_job_table_permits(const struct lock_table *table, const struct lock_job *job, const struct lock_fields *asked,
                            const struct principal *by);

/* A renamed job shares the pause of its former names. Call this when a person has resumed the job with this name. It
 * ends that pause in the deleted jobs of the same table, so that a rollback does not bring it back. */
void lock_job_table_end_pause(struct lock_table *table, const struct lock_name *name, uint64_t pause_id);

/* job_tables.h - what the record of a job says about its named table.
 *
 * The file that was applied last speaks for the whole table. A host is "outdated" for a job if it has another command
 * or schedule than that file, or if that file has deleted the job. Such a host skips the job (ADD-ONS.md L57).
 *
 * The returned texts live until the caller's PHRASE_SCOPE ends. */
#pragma once

#include "report/jobs.h"

static inline bool job_is_in_table(const struct job *job)
{
        return job->deployed_hash != 0;
}

static inline bool job_is_deleted(const struct job *job)
{
        return job_is_in_table(job) && job->removed;
}

/* Returns "shop" for "shop::bill". */
const char *job_table_name(const char *job_name);
/* True if the job's table wants this command and this schedule. */
bool job_table_wants(const struct job *job, uint32_t command_hash, const char *schedule);
/* Returns "web1, web2", or "". A plain job has no outdated hosts. */
const char *job_table_list_outdated(const struct job *job);
/* True if the table wants the job, and all its hosts are outdated. So it runs nowhere, as after a restore. */
bool job_table_is_skipped_by_all(const struct job *job);
/* Returns the command that deploys the table of this job, with words in capitals for what only a person knows. */
const char *job_table_advise_apply(const char *job_name, bool is_of_root);

/* job_needs.h - the words for the "barred" hosts of a job. They lack one of its variables, and so do not run it.
 *
 * The node finds these hosts (lock/needs_list.h). The texts live until the caller's PHRASE_SCOPE ends. */
#pragma once

#include "report/jobs.h"

bool job_needs_has_barred_host(const struct job *job);
/* Returns the age of the cluster at which the first of them was barred. */
uint64_t job_needs_find_since(const struct job *job);
/* "backup is skipped on web3: its file in /etc/default lacks DB, which web1 has. Set that ...", without a full stop. */
const char *job_needs_describe(const struct job *job);
/* Returns the command that lets this barred host run the job, although it lacks something. */
const char *job_needs_advise_override(const struct job *job, const struct job_host *host);

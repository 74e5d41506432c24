/* same_work.h - tells whether a plain job and a job of a named table do the same work.
 *
 * The two have different locks, so that work would be done twice. Equal commands prove it. But a command often has the
 * folder of a release, and so changes in the very deploy that moves its job. Then name, user and schedule decide. */
#pragma once

#include "dlockctl/jobs/setup.h"

/* True for "bill" and "shop::bill". */
bool same_work_are_namesakes(const char *plain_name, const char *name_in_table);
/* True if one of the job's hosts has recorded this hash of a user and a command. 0 finds a host without a hash. */
bool same_work_has_hash(const struct job *job, uint32_t hash);
/* True if the job has the user and the schedule of the other one. It may ask a node, but through a handle of its own.
 */
bool same_work_has_user_and_schedule(const struct job *job, const struct job_setup *other);
/* Reads the units of the job. Returns false if this host lacks them, and ends dlockctl if they cannot be read. */
bool same_work_read_installed(const struct job *job, struct job_setup *ret_setup);

/* same_work.h - tells whether a plain job and a job of a named table do the same work.
 *
 * The two have different locks, so that work would be done twice. An equal user and command are not enough, because a
 * person may want one command at two times. So the name or the schedule must be equal too.
 *
 * A command often has the folder of a release, and so changes in the very deploy that moves its job. Then name, user
 * and schedule decide. */
#pragma once

#include "dlockctl/jobs/setup.h"

enum work_match {
        WORK_DIFFERS,
        WORK_SAME_BY_NAME, /* with another name, the job would count as other work */
        WORK_SAME,
};

/* Compares a job with one on the other side, which has the same user and command, and this name and schedule. */
enum work_match same_work_match_equal_command(const struct job *job, const char *name, const char *schedule);
/* Returns the words that follow "so both would run" in a refusal. They may be empty. */
const char *same_work_offer_name(enum work_match match);

/* True for "bill" and "shop::bill". */
bool same_work_are_namesakes(const char *plain_name, const char *name_in_table);
/* True if one of the job's hosts has recorded this hash of a user and a command. 0 finds a host without a hash. */
bool same_work_has_hash(const struct job *job, uint32_t hash);
/* True if the job has the user and the schedule of the other one. It may ask a node, but through a handle of its own.
 */
bool same_work_has_user_and_schedule(const struct job *job, const struct job_setup *other);
/* Reads the units of the job. Returns false if this host lacks them, and ends dlockctl if they cannot be read. */
bool same_work_read_installed(const struct job *job, struct job_setup *ret_setup);

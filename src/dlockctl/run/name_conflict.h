/* name_conflict.h - notices that a start was skipped only because another job has the same name.
 *
 * Each run begins a period, in which further starts of that name are skipped. If two different crontab lines use one
 * name, the more frequent one begins a new period again and again, so the rarer one never runs. A skip is silent, so
 * nobody would notice that without a warning. */
#pragma once

#include "start.h"

/* Reads the job after a start with a period was skipped, and warns if its last run seems to be that of another job.
 * Returns skip, or the failure of name_conflict_check_skip_of_root(). */
struct conclusion name_conflict_check_skip(const struct start *start, struct conclusion skip);
/* Returns a failure in place of skip if root has started the job, but it belongs to another user. Otherwise any user
 * could take the name first, run or pause the job, and so silently stop a job in root's crontab (ADD-ONS.md L33). */
struct conclusion name_conflict_check_skip_of_root(const struct start *start, const struct job *job,
                                                   struct conclusion skip);
/* The same before the name has a job. Another user's "lock --once-per" may then have begun the period. */
struct conclusion name_conflict_check_period(const struct start *start, struct conclusion skip);
/* Ends the start if the job is root's, and another user has started it. The leader would refuse its run, but is not
 * asked about a start that skips. */
struct step name_conflict_check_owner(const struct start *start, const struct job *job);
/* True only if it is certain that the job belongs to another user than the one who has started it. */
bool name_conflict_is_of_other_user(const struct start *start, const struct job *job);
/* Warns that this start is skipped, and that the last run had another interval, given by option and value. */
void name_conflict_warn(const struct run_plan *plan, const char *option, const char *value);

/* variables_owner.h - keeps an administrator's file in /etc/default with the job for which it was written (ADD-ONS.md
 * L39, L60).
 *
 * That file is named after its job, and so is the directory of its drop-ins. Two things can go wrong:
 *
 *   - The job gets a new name, as when "backup" moves into a table as "shop::backup". It would run without them.
 *   - Two names lead to one file, such as "a/b" and "ax2fb". Each job would get the passwords of the other.
 *
 * These checks look only at this host, because each host has its own files. They need no cluster. */
#pragma once

#include "apply_plan.h"

/* Returns NULL, or a phrase that says which other installed job has the same file, and the way out. */
const char *variables_owner_judge_name(const char *job_name);
/* Returns the same phrase for these two jobs. */
const char *variables_owner_describe_clash(const char *job_name, const char *installed_name);

/* For "job add". Returns false, after a message, if the job would leave files behind under its former name. */
bool variables_owner_check_job(const struct job_setup *wanted);
/* The same for each job that a plan adds. The plan must have its removals. */
bool variables_owner_check_plan(const struct apply_plan *plan);

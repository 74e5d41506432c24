/* command_file.h - the file with the command of a job, which only root can read (ADD-ONS.md L38).
 *
 * A command may have a password, and systemd shows each unit to every user. So the unit only names a variable:
 *
 *     EnvironmentFile=/etc/systemd/system/dlock-job-backup,command-USER-HASH
 *     ExecStart=-/usr/bin/dlockctl run --at "30 2 * * *" "backup" -- $DLOCK_COMMAND
 *
 * systemd reads the file as root, and splits the variable into words. That needs no credential, so it works in LXC.
 * systemd passes only UTF-8. Any other command is in a second variable, with escapes that "dlockctl run" decodes.
 *
 * The name of the file changes with the user and the command. So a service that systemd has not reloaded yet keeps its
 * own command, and never runs that of another user.
 *
 * All returned strings are phrases (base/phrase.h). */
#pragma once

#include <glob.h>

#include "setup.h"

/* No unit has a comma in its name. */
#define COMMAND_FILE_MARK ",command-"

const char *command_file_path(const struct job_setup *setup);
const char *command_file_compose(const struct job_setup *setup);

/* Call this before the service is written. A failure ends the command. */
void command_file_write(const struct job_setup *setup);
/* Returns the files of all jobs. The caller runs globfree. */
glob_t command_file_list(void);
/* Deletes those of these files that have the job's former commands. Call this after systemd has reloaded. "kept" is the
 * path of a file that stays, or "". A failure ends the command. */
void command_file_delete_others(const glob_t *files, const char *job_name, const char *kept);

/* Reads the command in the form of setup->exec_words. Returns 0 or -errno. */
int command_file_read(const char *path, const char **ret_exec_words);

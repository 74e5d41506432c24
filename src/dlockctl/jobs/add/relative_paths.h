/* relative_paths.h - finds the relative paths in a job's command that would lead nowhere.
 *
 * A person tries a command in some directory, and then gives it to "dlockctl job add". But the job starts in
 * typed->directory, usually the home of its user. Say that only the current directory has backup.sh and list.txt:
 *
 *   nice -n 5 ./backup.sh        is refused, because its program would be missing
 *   sort list.txt                gets a warning, because the argument may be no path
 *   logger 'see list.txt'        passes, because that argument is a text
 *   'cd /srv && ./backup.sh'     passes, because nothing after a change of the directory is checked
 *
 * Each message shows a corrected command that begins with "cd". */
#pragma once

#include "typed_command.h"

/* Prints the warnings. A refusal ends dlockctl. */
void relative_paths_check(const struct typed_command *typed, const struct job_command *command);

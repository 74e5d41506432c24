/* retire_state.h - moves the state of a former node aside, and deletes nothing.
 *
 * The new name has the reason ("why") and the time. If the node has its directory for itself, that is renamed. But the
 * settings may name any directory, so other files may be in it. They stay, and only the node's files move:
 *
 *     /srv/a            ->  /srv/a.removed-20270101T120000Z
 *     /srv/a/dlock.db   ->  /srv/a/removed-20270101T120000Z/dlock.db
 *
 * The functions return 0 or -errno, and -ENOENT if there is nothing to move. ret_kept gets the new directory. */
#pragma once

#define RETIRE_STATE_PATH_BYTES 640

/* Finds an unused path. separator: "." for one beside the directory, "/" for one in it. */
void retire_state_name(const char *directory, const char *separator, const char *why,
                       char kept[RETIRE_STATE_PATH_BYTES]);
/* Moves the files of the node into the new subdirectory WHY-TIME. */
int retire_state_files(const char *directory, const char *why, char ret_kept[RETIRE_STATE_PATH_BYTES]);
/* Renames the directory to DIRECTORY.WHY-TIME. Moves only the files if it has others too, or cannot be renamed.
 * spared: the directory of the node that goes on, which may be the same one by another name; or NULL. */
int retire_state_directory(const char *directory, const char *spared, const char *why,
                           char ret_kept[RETIRE_STATE_PATH_BYTES]);
/* Undoes retire_state_directory, which has returned "kept". Returns -EEXIST if the directory has a new database. */
int retire_state_undo(const char *directory, const char *kept);

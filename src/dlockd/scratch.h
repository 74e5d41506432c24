/* scratch.h - a temporary directory for "dlockd --facts".
 *
 * That command examines a node before a restore or a recovery. It must change no file of the node, so it works on
 * copies in this directory. */
#pragma once

#define SCRATCH_BYTES 64

/* Creates the directory, which only one user can read. The parameter "owner" is a path. If the process runs as root,
 * the user who owns that path gets the directory. If the path does not exist, the user "dlock" gets it. Returns 0 or
 * -errno. */
int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES]);
/* Deletes the directory and its files. Does nothing for "". */
void scratch_remove(const char *scratch);

/* scratch.h - a temporary directory for "dlockd --facts", which reads copies so that it changes no file of a node. */
#pragma once

#define SCRATCH_BYTES 64

/* Creates the directory, which only one user can read. The parameter "owner" is a path, and the user who owns that path
 * gets the directory. If the path does not exist, the user "dlock" gets it. Returns 0 or -errno. */
int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES]);
/* Deletes the directory and its files. Does nothing for "". */
void scratch_remove(const char *scratch);

/* scratch.h - a temporary directory for "dlockd --facts", which reads copies so that it changes no file of a node. */
#pragma once

#define SCRATCH_BYTES 64

/* Creates the directory, which only the user of the nodes can read. That user is the owner of the path "owner", or
 * "dlock" if the path does not exist. Returns 0 or -errno. */
int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES]);
/* Deletes the directory and its files. Does nothing for "". */
void scratch_remove(const char *scratch);

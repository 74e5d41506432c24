/* scratch.h - a temporary directory for "dlockd --facts".
 *
 * That command examines a node before a restore or a recovery. It must change no file of the node, so it works on
 * copies in this directory. */
#pragma once

#define SCRATCH_BYTES 64

/* Creates the directory, which only its owner can read. If the process runs as root, it gives the directory to the user
 * who owns the file or directory at the path "owner". If nothing exists at that path, it gives the directory to the
 * user "dlock". Returns 0 or -errno. */
int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES]);
/* Deletes the directory and its files. Does nothing for "". */
void scratch_remove(const char *scratch);

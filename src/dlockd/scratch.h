/* scratch.h - a directory for the copies that "dlockd --facts" reads, so that it changes nothing. */
#pragma once

#define SCRATCH_BYTES 64

/* Only the user of the nodes can read it. owner: a path that belongs to that user, if it exists. 0 or -errno. */
int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES]);
/* Deletes the directory and its files. Accepts "". */
void scratch_remove(const char *scratch);

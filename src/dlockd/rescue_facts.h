/* rescue_facts.h - the parts of "dlockd --facts", by which dlockctl shows a rescue before it stops anything. */
#pragma once

#include "replica/replica.h"

#define SCRATCH_BYTES 64

/* Makes a directory that only the user of the nodes can read. owner: a path that belongs to that user, if it exists.
 * These return 0 or -errno. */
int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES]);
/* Copies the database of a running node into it. */
int scratch_copy_database(const char *scratch, const char *directory);
/* Deletes the directory and its files. Accepts "". */
void scratch_remove(const char *scratch);

/* Prints the names of the rules that people have set. */
void rescue_print_rules(struct replica *replica);
/* Prints who the other members are, and which of them still run. own: the node that the data is from.
 * is_here: that node is on this host, so it is not asked. end: of the data. */
int rescue_print_members(struct replica *replica, uint64_t own, bool is_here, struct raft_acked end,
                         const char *scratch);

/* dev.h - "dlockd --dev": a lone node for tests and development.
 *
 * It reads no ini file, and has one socket file and no port. */
#pragma once

#include <stdint.h>

struct daemon;

/* Runs the node until a signal stops it, and returns the exit status. Without a directory, the state is temporary.
 * tokens_above counts only if there is no state yet. */
int dev_run(const char *directory, uint64_t tokens_above);

/* Call it in each iteration. dlock-redis needs a rule for its locks, whose names begin with "redis-key/". If no rule
 * covers them, this function sets one that allows everybody. When the node is ready and has the rule, the function
 * prints the line DLOCK_SERVER=PATH once. PATH is the socket file. */
void dev_iterate(struct daemon *daemon);

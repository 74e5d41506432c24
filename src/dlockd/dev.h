/* dev.h - "dlockd --dev": a lone node for tests and development.
 *
 * It reads no ini file, and has one socket file and no port. */
#pragma once

struct daemon;

/* Runs the node until a signal stops it, and returns the exit status. Without a directory, the state is temporary. */
int dev_run(const char *directory);

/* Call it in each iteration. It sets the rule that dlock-redis needs. When that is done, it prints the line
 * DLOCK_SERVER=PATH once. */
void dev_iterate(struct daemon *daemon);

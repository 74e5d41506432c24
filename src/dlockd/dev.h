/* dev.h - "dlockd --dev": a lone node for tests and development.
 *
 * It reads no settings, and has one socket file and no port. */
#pragma once

struct daemon;

/* Runs the node until it is told to stop. Without a directory, its state ends with it. Returns the exit status. */
int dev_run(const char *directory);

/* Sets the rule that dlock-redis needs, and then prints the line DLOCK_SERVER=PATH once. */
void dev_iterate(struct daemon *daemon);

/* salvage.h - lets a node start although the history in its database is damaged.
 *
 * Most of a database is "history": old log entries, which no lock depends on. If only those are damaged, the node
 * copies the other rows to a new file, and starts from that file if it loads. The damaged file is kept under another
 * name (SAFETY.md U7). */
#pragma once

#include <stdbool.h>

#include "base/limits.h"

struct daemon;

/* Call it when the store has refused the database, and pass the store's message in the buffer "error". A process makes
 * only one attempt. If the function returns 0, daemon->store is open on a sound database, but not loaded yet. If it
 * returns -errno, the store is closed, and "error" has the reason. */
int salvage_database(struct daemon *daemon, char error[ERROR_BYTES]);
/* Lists the damage as a problem. Pass false for needs_restart if the file has been replaced: the problem is then listed
 * for one day. Pass true if the running node has found damage that is still in the file: the problem then stays until
 * the node restarts. */
void salvage_report(struct daemon *daemon, bool needs_restart);
/* Ends the problem from salvage_report when its day is over. */
void salvage_tick(struct daemon *daemon);

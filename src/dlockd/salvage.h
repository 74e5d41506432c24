/* salvage.h - lets a node start although the history in its database is damaged.
 *
 * Most of a database is "history": old log entries, which no lock depends on. If only those are damaged, the node
 * copies the other rows to a new file, and starts from that file if it loads. The damaged file is kept under another
 * name (SAFETY.md U7). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

struct daemon;

/* This is daemon->salvage. Only salvage.c uses it. */
struct salvage {
        bool has_tried;
        uint64_t shown_until_ms; /* when the problem about lost history ends; 0 if no such problem is listed */
};

/* Call it when the store has refused the database, and pass the store's message in the buffer "error". A process makes
 * only one attempt. If the function returns 0, daemon->store is open on a sound database, but not loaded yet. If it
 * returns -errno, the store is closed, and "error" has the reason. */
int salvage_database(struct daemon *daemon, char error[ERROR_BYTES]);
/* Call it if the running node finds damage that is still in the file. The problem is listed until the node restarts. */
void salvage_ask_for_restart(struct daemon *daemon);
/* A successful salvage is listed as a problem for one day. This ends that problem when its day is over. */
void salvage_tick(struct daemon *daemon);

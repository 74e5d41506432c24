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
        bool has_bad_rows;       /* see salvage_note_bad_rows */
        uint64_t shown_until_ms; /* when the problem about lost history ends; 0 if no such problem is listed */
};

/* Call it when the store has refused the database, and pass the store's message in the buffer "error". A process makes
 * only one attempt. If the function returns 0, daemon->store is open on a sound database, but not loaded yet. If it
 * returns -errno, the store is closed, and "error" has the reason. */
int salvage_database(struct daemon *daemon, char error[ERROR_BYTES]);
/* Call it if the running node finds damage that is still in the file. The problem is listed until the node restarts. */
void salvage_ask_for_restart(struct daemon *daemon);
/* Call it if the running node finds that the rows of its map are damaged. It asks the other voters for a repair. The
 * only voter goes on with its table in memory, and lists a problem until it has another voter (SAFETY.md U11). */
void salvage_note_bad_rows(struct daemon *daemon);
/* Call it when a backup has read all those rows, and found them sound. */
void salvage_note_sound_rows(struct daemon *daemon);
/* Ends the problems that are over. A successful salvage is listed for one day. */
void salvage_tick(struct daemon *daemon);

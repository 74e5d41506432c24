/* salvage.h - a node whose database is damaged starts without the damaged history (U7). */
#pragma once

#include <stdbool.h>

struct daemon;

/* Call it when the store has refused the database, with the words of that refusal in error. It tries once in a process.
 * 0: daemon->store is open on a sound database, and not loaded. -errno: it is closed, and error says why. */
int salvage_database(struct daemon *daemon, char error[512]);
/* Lists a problem for a day. needs_restart: the damage is still in the file, so the problem stays until a restart. */
void salvage_report(struct daemon *daemon, bool needs_restart);
/* Ends that problem in time. */
void salvage_tick(struct daemon *daemon);

/* troubles.h - a node finds the troubles of its host, and tells the other members. See trouble/README.md.
 *
 * The node reports its own findings with trouble/report.h, as every program does. */
#pragma once

#include "dlockd/daemon.h"

/* Starts the thread that looks at the host. Signals must be blocked by then. 0 or -errno. */
int troubles_start(void);
/* Tells the linked members what has changed. */
void troubles_tick(struct daemon *daemon);
/* The same, for a report that must not wait for up to a second. */
void troubles_tell_now(struct daemon *daemon);
/* Appends the troubles of a member's host, as one word of format/trouble.h. */
void troubles_write(const struct daemon *daemon, uint64_t node, struct bytes *text);

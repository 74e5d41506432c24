/* troubles.h - a node collects the troubles of its host, and tells the other members.
 *
 * A trouble is a problem that a host reports about itself, such as a failed unit. trouble/README.md explains them. The
 * node reports its own troubles through trouble/report.h, as every other program does. */
#pragma once

#include "dlockd/daemon.h"

/* Starts the thread that looks at the host. Block the signals first, so that the thread does not get them. Returns 0 or
 * -errno. */
int troubles_start(void);
/* Once a second, checks the node's health, and sends the linked members this host's list of troubles if it has changed.
 * The leader also passes on the lists of all other members. */
void troubles_tick(struct daemon *daemon);
/* Tells the members at once, for a report that must not wait for the next tick. */
void troubles_tell_now(struct daemon *daemon);
/* Appends the list of troubles of a member's host to "text". It appends TROUBLES_UNKNOWN if this node has no such list.
 * The list has no spaces: see format/trouble.h. */
void troubles_write(const struct daemon *daemon, uint64_t node, struct bytes *text);

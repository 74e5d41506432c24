/* nodes.h - the dlock nodes of this host, and whether the cluster can do without them.
 *
 * Each function returns one line for people as a phrase, or NULL if it finds nothing. */
#pragma once

/* Finds a node of this host that lacks the newest state, whichever servers client.ini names. It tests each node by a
 * consistent read of "lock", which may be any name. That can take a minute. */
const char *reboot_find_lag(const char *lock);
/* Finds out whether the cluster would lose its majority if this host and this number of other hosts went down. */
const char *reboot_find_danger(unsigned others);

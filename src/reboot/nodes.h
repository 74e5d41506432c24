/* nodes.h - the dlock nodes of this host, and whether the cluster can do without them.
 *
 * Each function returns one line for people as a phrase, or NULL if it finds nothing. */
#pragma once

/* Finds a node of this host that lacks the newest state, whichever servers client.ini names. lock: any name, which is
 * read. Waits for a while. */
const char *reboot_find_lag(const char *lock);
/* Finds out whether the cluster would lose its majority if this host and this number of other hosts went down. */
const char *reboot_find_danger(unsigned others);

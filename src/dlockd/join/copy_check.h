/* copy_check.h - notices that the database is not the one that this node wrote last.
 *
 * If somebody puts back an older copy of the database, the node has lost entries that it once acknowledged. Its vote
 * could then elect a leader that lacks committed entries, and tokens would repeat. There are three cases:
 *
 *   set back     Another node remembers an acknowledged entry that this node lacks. This node then votes only for
 *                nodes that have the entry (P10).
 *   copy         The database file is a copy. The node votes only when it has caught up with a leader, or knows
 *                where the logs of all other voters end (P11).
 *   all copies   All voters have started from copies. Their leader lists a problem for a person to judge (P14).
 *
 * raft/ enforces the rules for votes. This file detects a copy, and tells people. */
#pragma once

#include <stdbool.h>

struct daemon;

/* Returns true if the database in this directory is a copy, or if all voters of its cluster have started from copies
 * (P14). */
bool copy_check_may_repeat_tokens(const char *directory);
/* Call it after an operator has restored or recovered the cluster. The next start trusts the database, and lists no
 * problem. */
void copy_check_forget(const char *directory);
/* Call it before a damaged database is replaced by a new file with the data that could be saved. The new file has
 * another creation time, so it would look like a copy. After this call, it counts as a copy only if the old file
 * did. */
void copy_check_pass_on_trust(const char *directory);
/* Checks whether the database is a copy. Call it after the database is loaded. */
void copy_check_start(struct daemon *daemon);
/* Logs that the node was set back, or that a copy has caught up. */
void copy_check_iterate(struct daemon *daemon);
/* Call it every second. If all voters have started from copies, it lists that problem until a person removes the file
 * "all-copies" (P14). */
void copy_check_tick(struct daemon *daemon);
/* Returns true if this node was set back, and has not yet got the lost entries again. */
bool copy_check_lacks_entries(const struct daemon *daemon);

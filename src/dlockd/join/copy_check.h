/* copy_check.h - whether the database is the one that this node wrote last (P10, P11, P14). */
#pragma once

#include <stdbool.h>

struct daemon;

/* The database in this directory is a copy, or its cluster has started from copies alone (P14). */
bool copy_check_may_repeat_tokens(const char *directory);
/* Call it after a rescue: the next start trusts the database, and lists no problem. */
void copy_check_forget(const char *directory);
/* Call it before a salvaged file replaces the database. The new file counts as a copy only if the old one did. */
void copy_check_pass_on_trust(const char *directory);
/* After the database is loaded. */
void copy_check_start(struct daemon *daemon);
/* Logs that the node was set back, or that a copy has caught up. */
void copy_check_iterate(struct daemon *daemon);
/* Call it every second. It lists the problem of P14 until a person removes its file. */
void copy_check_tick(struct daemon *daemon);
/* The log still lacks an entry that another node remembers as acknowledged by this one. */
bool copy_check_lacks_entries(const struct daemon *daemon);

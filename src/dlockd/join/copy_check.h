/* copy_check.h - whether the database is the one that this node wrote last (P10, P11). */
#pragma once

#include <stdbool.h>

struct daemon;

/* After the database is loaded. */
void copy_check_start(struct daemon *daemon);
/* Logs that the node was set back, or that a copy has caught up. */
void copy_check_iterate(struct daemon *daemon);
/* The log still lacks an entry that another node remembers as acknowledged by this one. */
bool copy_check_lacks_entries(const struct daemon *daemon);

/* history.h - the records that a node keeps for "dlockctl history", in addition to its log.
 *
 * The log alone is not enough for the history. The entry that frees a lock does not say which waiter got it next. And a
 * busy cluster soon trims its log, with the entries that show what operators did. So each node records the grants to
 * waiters, and keeps copies of the operators' entries, in tables of its own.
 *
 * These tables are not a part of the replicated state. No snapshot contains them, and no decision depends on them. */
#pragma once

#include "base/holder.h"
#include "base/name.h"
#include "store/store.h"

/* Says that a waiter got a lock. index is the entry that caused the grant, and so is also the token of the hold. */
struct store_grant {
        uint64_t index;
        struct lock_name lock;
        struct client_id client;
        struct holder_view holder;
};

/* Copies the grant, and writes it to disk with the next base snapshot at the latest. A crash before that loses nothing,
 * because the restart applies the entries after the base snapshot again, and so adds their grants again. */
void store_add_grant(struct store *store, const struct store_grant *grant);

/* Like store_read_history, but it stops at the index applied, and it also reads the tables of this file. So the result
 * adds:
 * - the operators' entries that were trimmed from the log, and the time since which none of those is missing;
 * - the entries that were trimmed only because keys of dlock-redis filled the log;
 * - the grants that each entry caused, and the entries that granted the lock without naming it, such as an expiry. */
void store_read_exact_history(struct store *store, uint64_t cookie, const char *lock, uint64_t after, uint64_t applied,
                              size_t limit);

/* Reads the next grant from the data of a STORE_HISTORY event. The holder points into that data. Returns false if no
 * grant is left. */
bool store_next_grant(struct bytes_reader *data, struct store_grant *ret_grant);

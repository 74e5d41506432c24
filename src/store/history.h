/* history.h - what a node keeps for the history beside its log.
 *
 * The log does not say which waiter got a lock, and a busy cluster soon trims the entries of operators.
 * So a node writes both down when it applies the entries. This is no part of the replicated state:
 * no snapshot has it, and nothing is decided by it. */
#pragma once

#include "base/holder.h"
#include "base/name.h"
#include "store/store.h"

/* A waiter got a lock. The index of the entry is its token. */
struct store_grant {
        uint64_t index;
        struct lock_name lock;
        struct client_id client;
        struct holder_view holder;
};

/* Copies the grant, and writes it with the next base. A restart applies the entries after the base again. */
void store_add_grant(struct store *store, const struct store_grant *grant);

/* As store_read_history, for the entries up to applied, and with more:
 * - the entries of operators that the log no longer has, and from when on they are complete;
 * - the entries that keys of dlock-redis have pushed out of the log;
 * - the grants of each entry, and the entries that granted the lock without naming it. */
void store_read_exact_history(struct store *store, uint64_t cookie, const char *lock, uint64_t after, uint64_t applied,
                              size_t limit);

/* Reads the next grant from the data of a STORE_HISTORY event. The holder points into that data. False: no more. */
bool store_next_grant(struct bytes_reader *data, struct store_grant *ret_grant);

/* history.h - the records that a node keeps for "dlockctl history", in addition to its log.
 *
 * The log alone is not enough for the history, for two reasons. First, the entry that frees a lock does not say which
 * waiter got the lock next. Second, a busy cluster soon trims its log, and so loses the entries that show what
 * operators did. So each node has extra tables, which history_write.c lists. There it records the grants to waiters,
 * and keeps copies of the operators' entries.
 *
 * These tables are not a part of the replicated state. No snapshot contains them, and no decision depends on them. */
#pragma once

#include "base/holder.h"
#include "base/name.h"
#include "store/store.h"

/* Says that a waiter got a lock. The field index is the index of the entry that caused the grant. It is also the
 * fencing token of the hold. */
struct store_grant {
        uint64_t index;
        struct lock_name lock;
        struct client_id client;
        struct holder_view holder;
};

/* Copies the grant, and writes it to disk with the next base snapshot at the latest. A crash before that loses nothing,
 * because the restart applies the entries after the base snapshot again, and so adds their grants again. */
void store_add_grant(struct store *store, const struct store_grant *grant);

/* Says that the lock belongs to a service, as an entry with is_of_service does. It is written like a grant. */
void store_add_service_lock(struct store *store, const struct lock_name *lock);

/* Like store_read_history, but it reads no entry whose index is above the parameter "applied". It also reads the extra
 * tables, so the result has these things too:
 * - The entries of operators and of services that were trimmed from the log.
 * - The field audit_since_wall_ms of the event. It says how far back the node has all entries of operators.
 * - Older entries that the node saved when it trimmed its log. The node does that only while dlock-redis is in use. The
 *   entries for Redis keys fill the log quickly, and would otherwise push the entries of all other locks out of the
 *   history.
 * - The grants to waiters that each entry caused.
 * - If the parameter "lock" is set: entries that gave this lock to a waiter without naming it, such as the expiry of a
 *   session.
 *
 * It leaves out each entry whose wall time is below since_wall_ms. */
void store_read_exact_history(struct store *store, uint64_t cookie, const char *lock, uint64_t after, uint64_t applied,
                              uint64_t since_wall_ms, size_t limit);

/* Reads the next grant from the data of a STORE_HISTORY event. ret_grant->holder points into that data. Returns false
 * if no grant is left, or if the data is malformed. */
bool store_next_grant(struct bytes_reader *data, struct store_grant *ret_grant);

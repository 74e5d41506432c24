/* service_history.h - tells the store which locks belong to services, so that it keeps their history (ADD-ONS.md V52).
 *
 * Only a hold unit counts, and its node has checked that it is one (format/hold_unit.h). */
#pragma once

#include "lock/table.h"
#include "store/store.h"

/* Returns true if a hold unit acquires its lock with this entry, or joins the queue. It is pure. */
bool service_history_is_request(const struct raft_entry *entry);
/* A service may have run for longer than the log goes back. So call this after a start, and after a snapshot. */
void service_history_list_holders(struct store *store, const struct lock_table *table);

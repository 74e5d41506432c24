/* service_entries.h - keeps what happened to services, after the log has dropped those entries. Internal to store/.
 *
 * A busy cluster trims its log within minutes, but people ask in the morning why a service has moved in the night
 * (ADD-ONS.md V52). So when the log is trimmed, the grants, states and ends of holds on the lock of a service are
 * copied to the table "audit" (audit.h), where they have limits of their own.
 *
 * An entry such as an expiry does not say that its lock belongs to a service. So the table "service_lock" lists these
 * locks. Only root's services can add one, so it is never trimmed.
 *
 * All functions run inside the writer's transaction, and return an SQLite result code. */
#pragma once

#include "store/internal.h"

int service_entries_note_lock(struct database *database, const char *lock);
/* Call this before the log loses its entries below the index "to". */
int service_entries_keep(struct writer *writer, uint64_t to);

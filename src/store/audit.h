/* audit.h - keeps what operators did, after the log has dropped those entries. Internal to store/.
 *
 * An operator's entry is copied to the table "audit" when the base snapshot moves past it. Only then can it be trimmed
 * from the log. The table "audit_span" has one row, with a time and an index: "audit" has every operator's entry that
 * was made after that time, up to the entry with that index. writer->audited has that index too.
 *
 * The functions that return int run inside the writer's transaction, and return an SQLite result code. */
#pragma once

#include "store/internal.h"

/* Copies the entries after writer->audited, and moves that index to the base. Adds their number to *count. */
int audit_copy_up_to_base(struct store *store, size_t *count);
/* Deletes the oldest copies beyond the limit. */
int audit_trim(struct writer *writer);
/* Returns true if the copying can go on after this span without a gap. */
bool audit_can_continue(const struct audit_span *span, const struct row_bounds *log);

/* salvage_log.h - copies the sound part of the log from a damaged database into a new one, the "target".
 *
 * The "base snapshot" has the effect of all entries up to one index. A node needs every entry after that index, and can
 * do without older ones. A log must have no gaps, so only its "tail" is kept: the sound rows after the last damage. If
 * the base snapshot is at index 100, the tail 90 to 120 is enough, and so is 101 to 120. The tail 105 to 120 is not.
 *
 * Each row has a checksum, and the column next_term (SAFETY.md U2). That is the term of the following row, or 0 in the
 * last row, so it reveals an outdated row or a lost end. Rows from an older dlockd have neither column. A struct
 * log_chain describes one row: its index, term and next_term, and whether it has a checksum. */
#pragma once

#include "store/salvage.h"

/* Copies the tail, and sets salvage->log_last. "base" is the index of the base snapshot. Returns a result code of
 * SQLite: SQLITE_CORRUPT unless the tail is certain to be enough.
 *
 * With salvage->rescues, an operator accepts the loss of the newest entries. If the tail is not enough, the function
 * then copies from the base snapshot up to the first damage instead, and sets salvage->is_end_lost. */
int salvage_copy_log(struct salvage *salvage, struct database *target, uint64_t base);

/* callers.h - detects that a command would wait for a lock that its own caller holds.
 *
 * In "dlockctl run db -- dlockctl run --wait db -- true", each run would wait for the other forever. The outer run is
 * the caller. It lists its locks in the variable DLOCK_HELD. */
#pragma once

#include "terms.h"

/* Returns true if a request for "lock" and the extra locks would wait for a caller, and then says so on standard error.
 * It asks the cluster only if this process seems to have a caller. Without an answer it returns false. */
bool callers_block(const struct terms *terms, struct dlock *dlock, const char *lock, uint64_t wait_ms);

/* A phrase for the end of a line about the first holder. It says what to type if "dlockctl lock" of this user has
 * acquired the lock, and is "" otherwise. */
const char *callers_advise_holder(const struct tool *tool, const struct dlock_answer *shown);

/* callers.h - detects that a command would wait for a lock that its own caller holds.
 *
 * In "dlockctl run db -- dlockctl run --wait db -- true", each run would wait for the other forever. The outer run is
 * the caller. There are two ways to find what the callers hold:
 *
 * - Each run adds a line such as "17 db" to the variable DLOCK_HELD. 17 is the token, which names one grant of the
 *   lock, a "hold".
 * - sudo and "env -i" remove that variable. The pids of the lock's holders are then compared with our ancestors.
 *
 * The cluster lists the holds of a lock (DLOCK_OP_SHOW) and its waiters (DLOCK_OP_QUEUE) by token, in pages. */
#pragma once

#include "terms.h"

/* Returns true if a request for "lock" and the extra locks would wait for a caller, and then says so on standard error.
 * It asks the cluster only if this process seems to have a caller. Without an answer it returns false. */
bool callers_block(const struct terms *terms, struct dlock *dlock, const char *lock, uint64_t wait_ms);

/* A client that cannot share the lock may enter the queue between callers_block() and our request. So this is for a
 * request that is in the queue already. Returns true if it stands behind such a client, which waits for a caller.
 * Without an answer it returns false. */
bool callers_block_waiter(struct dlock *dlock, const char *lock, uint32_t slots);
/* Says that on standard error. */
void callers_warn_of_waiter(const char *lock);

/* Takes an answer to DLOCK_OP_SHOW, and returns a temporary string for the end of a line about the first holder. It
 * says what to type if "dlockctl lock" of this user has acquired the lock, and is "" otherwise. */
const char *callers_advise_holder(const struct tool *tool, const struct dlock_answer *shown);

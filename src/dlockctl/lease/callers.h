/* callers.h - the runs that are ancestors of this process. They release their locks only after it has ended. */
#pragma once

#include "terms.h"

/* For a request that would wait for lock and the extra locks. True: it would wait for one of these runs, and
 * a line on standard error says so. Asks the cluster only below a run. Without an answer it is false. */
bool callers_block(const struct terms *terms, struct dlock *dlock, const char *lock, uint64_t wait_ms);

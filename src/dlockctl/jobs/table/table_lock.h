/* table_lock.h - lets only one "job apply" at a time change a named table (ADD-ONS.md L26).
 *
 * A file lock guards the units of this host, and a lease guards the jobs in the cluster. Both end with the process.
 * Each table has its own, so a command that hangs delays no other table. A wait that outlasts --max-wait ends dlockctl.
 */
#pragma once

#include "dlockctl/tool.h"

#define TABLE_POLL_MS 100

struct table_lock {
        const char *name;
        uint64_t token;
        struct dlock_hold *lease; /* NULL: it is not held. Each request of tool->dlock renews it when that is due */
};

void table_lock_host(const struct tool *tool, const char *table);
struct table_lock table_lock_acquire(const struct tool *tool, const char *table);
/* Ends dlockctl if the lease is lost. The cluster ignores the changes that were sent after that. */
void table_lock_require(const struct tool *tool, const struct table_lock *lock);
void table_lock_release(const struct tool *tool, struct table_lock *lock);

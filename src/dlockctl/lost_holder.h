/* lost_holder.h - tells a person that a lock has no lease, and that its host is gone (report/lost_host.h). */
#pragma once

#include "dlock.h"

/* A phrase that says so, and ends with the command that frees the lock. NULL: it is not so, or hold is NULL.
 * It may wait for a node, but leaves the answers of the tool's handle alone. */
const char *lost_holder_describe(const struct dlock_row *hold);
/* After a refusal: asks for the holders, and prints that phrase on standard error. */
void lost_holder_warn(struct dlock *dlock, const char *lock);

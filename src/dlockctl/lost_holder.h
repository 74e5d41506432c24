/* lost_holder.h - tells a person that a lock will not become free by itself.
 *
 * A hold without a lease lasts until somebody releases it. Its holder is "lost" if the holder's host was removed
 * from the cluster, or has been away for minutes. A person must then break the lock. */
#pragma once

#include "dlock.h"

/* If the holder is lost, returns a phrase that names its host and the command that frees the lock. Otherwise returns
 * NULL. hold may be NULL. This may ask a node, but the answer that contains the hold stays valid. */
const char *lost_holder_describe(const struct dlock_row *hold);
/* Call this when a lock could not be acquired. It asks who holds the lock, and warns of the first lost holder. */
void lost_holder_warn(struct dlock *dlock, const char *lock);

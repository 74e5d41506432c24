/* lease_left.h - how a reader learns how much is left of a lease, also from a node that does not lead.
 *
 * Such a node tells it only in a consistent read, which needs a majority. A person wants to see the lock during an
 * outage, too. So the reader first makes a plain read, and keeps that answer unless the second one succeeds. */
#pragma once

#include <stdbool.h>

#include "dlock.h"

/* Takes an answer to DLOCK_OP_SHOW. Returns true if it lacks the end of a lease, and a leader is likely to tell it. */
bool lease_left_is_worth_asking(const struct dlock_answer *answer);
/* Returns the second request for this first one. It soon gives up. */
struct dlock_request lease_left_request(struct dlock_request show);

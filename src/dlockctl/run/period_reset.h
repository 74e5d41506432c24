/* period_reset.h - gives the period of a job back to a cluster of old nodes.
 *
 * Old nodes begin the period of --once-per at the grant of the lock. If the job's program then cannot be started, the
 * next runs would be skipped for nothing. These nodes remember only the last grant with a period. So the lock is
 * acquired once more, with a period of one second, and is released. */
#pragma once

#include "dlockctl/lease/lease.h"

/* Call it after the release, with the token of the unused grant. It retries until the lock is free and that grant is a
 * second old, but not beyond --timeout. If it returns false, *ret_reason says why, until the next request. */
bool period_reset(struct lease *lease, uint64_t token, const char **ret_reason);

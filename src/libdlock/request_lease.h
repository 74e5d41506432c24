/* request_lease.h - checks and copies the fields of the requests that say how long a lock is held.
 *
 * A "preempt" is the request that acquires a lock. It chooses one of four ways to hold it:
 *
 *   no field    The lock is held until it is released.
 *   ttl_ms      A "lease": the lock is lost unless it is renewed within this time to live.
 *   session     The lock joins a "session", which was opened before, and whose locks are renewed together.
 *   fixed_ms    A "fixed lease": the lock ends after this time, unless an "extend" sets a new one.
 *
 * A lease or a session may have a "lock-delay". If it expires, nobody gets its locks for that time.
 *
 * "asked" is the caller's request. "request" is the library's copy that will be sent. It has the name of its lock, and
 * the fields that are set here are still zero. Each function returns 0, or -EINVAL with a message in the handle. */
#pragma once

#include "libdlock/internal.h"

int request_set_preempt(struct dlock *dlock, const struct dlock_request *asked, struct request *request);
int request_set_extend(struct dlock *dlock, const struct dlock_request *asked, struct request *request);

/* These open, renew and close a session. */
int request_set_open(struct dlock *dlock, const struct dlock_request *asked, struct request *request);
int request_set_renew(struct dlock *dlock, const struct dlock_request *asked, struct request *request);
int request_set_close(struct dlock *dlock, const struct dlock_request *asked, struct request *request);

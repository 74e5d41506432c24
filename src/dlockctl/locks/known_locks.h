/* known_locks.h - lists the names of the locks that are in use.
 *
 * The cluster has no such list, because a lock exists only while it is held. So a name counts as "known" if it is held,
 * belongs to a job or a service, or was asked for in the newest entries of the log. */
#pragma once

#include "dlockctl/tool.h"

/* Returns true if this is a name that the caller looks for. lock is valid only during the call. */
typedef bool known_lock_test(const char *lock, void *data);

enum known_locks_result {
        KNOWN_LOCKS_MATCH,
        KNOWN_LOCKS_NO_MATCH,
        KNOWN_LOCKS_NO_ANSWER, /* a request has failed; nothing is printed */
};

/* Calls test for the known names, perhaps several times for one. After a match it reads no further pages, but some
 * more calls may follow. Held locks that begin with likely_prefix come first. test must not use the handle. */
enum known_locks_result known_locks_search(struct dlock *dlock, const char *likely_prefix, known_lock_test *test,
                                           void *data);

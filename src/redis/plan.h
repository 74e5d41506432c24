/* plan.h - turns what a Redis command has done to its keys into requests to the cluster. No I/O.
 *
 * Each key is a lock, and exists while that is held. key->read is the lock as it was read before the command. The
 * command has changed only a copy, the other fields of the key. The "plan" makes the locks equal to the copies:
 *
 *     lock    copy                    request
 *     free    exists                  one "preempt", which acquires all keys of the command
 *     held    exists, time was set    an extension
 *     held    deleted                 a release
 *
 * Other clients go on between the read and the change. So each request must fail if what the command has seen is no
 * longer true (SAFETY.md Z1), and the command then begins again. A change that cannot be checked so is refused. */
#pragma once

#include "redis/key.h"

struct plan_step {
        enum dlock_operation operation;
        const struct key *key; /* points into the keys; for a preempt, to the first one */
};

/* It is empty, or has one preempt, or has extensions and then releases. */
struct plan {
        size_t count;
        struct plan_step steps[DLOCK_LOCKS_MAX];
};

/* Returns false if the change is refused. The reply then has the error. */
bool keys_plan(const struct keys *keys, struct plan *plan, struct reply *reply);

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
 * longer true (ADD-ONS.md Z1), and the command then begins again. A change that cannot be checked so is refused. */
#pragma once

#include "redis/key.h"

struct plan_step {
        enum dlock_operation operation;
        const struct key *key; /* points into the keys; for a preempt, to the first one */
};

/* It is empty, or has one preempt, or has extensions and then releases. A read may follow each extension. */
struct plan {
        size_t count;
        struct plan_step steps[2 * DLOCK_LOCKS_MAX];
        size_t steps_done;
        bool has_released; /* one of the steps that are done was a release */
};

/* Returns false if the change is refused. The reply then has the error. */
bool keys_plan(const struct keys *keys, struct plan *plan, struct reply *reply);

/* The steps are sent one by one, until the plan is done. */
bool plan_is_done(const struct plan *plan);
/* Returns the request for the next step. "locks" has the names of the locks of all keys. The request points into the
 * keys, into "locks", and into the buffer "note". */
struct dlock_request plan_make_request(const struct plan *plan, const char *const locks[], size_t lock_count,
                                       char note[DLOCK_NOTE_MAX + 1]);
/* Takes the yes or no to any step but a preempt. Returns false if the command must begin again. If the step shows that
 * the command has failed, this replaces the reply by an error, and ends the plan. */
bool plan_take_answer(struct plan *plan, const struct dlock_answer *answer, struct reply *reply);

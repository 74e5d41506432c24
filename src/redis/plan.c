/* plan.c - finds how each key has changed, checks that change, and orders the requests.
 *
 * reply_fail() replaces the reply by an error, and returns false. */
#include "redis/plan.h"

#include <assert.h>

#define NOT_OF_GATEWAY "was not acquired through dlock-redis: only its holder can change it"

enum key_change {
        KEY_UNCHANGED,
        KEY_CREATED,
        KEY_REWRITTEN, /* its time was set, as each command also does that sets a value */
        KEY_DELETED,
};

static enum key_change find_change(const struct key *key)
{
        if (!key->read.is_held)
                return key->exists ? KEY_CREATED : KEY_UNCHANGED;
        if (!key->exists)
                return KEY_DELETED;

        return key->is_time_set ? KEY_REWRITTEN : KEY_UNCHANGED;
}

/* --- These return why a change is not allowed, or NULL if it is. --- */

static const char *why_not_extend(const struct key *key)
{
        if (!key->read.is_fixed)
                return NOT_OF_GATEWAY;

        /* The value of a hold never changes, so a request for that hold also checks its value (ADD-ONS.md Z2). */
        if (!key_value_equal(&key->value, &key->read.value))
                return "is held with another value: nobody overwrites a holder";

        if (key->read.is_broken)
                return "was broken by an operator: it cannot be extended";

        return NULL;
}

static const char *why_not_release(const struct key *key)
{
        if (!key->read.is_fixed)
                return NOT_OF_GATEWAY;

        /* Another client may have extended the hold since the read, and the release would not notice. */
        if (key->is_time_read)
                return "cannot be released by a script that has read its time";

        return NULL;
}

static const char *why_not_change(const struct key *key)
{
        switch (find_change(key)) {
        case KEY_REWRITTEN:
                return why_not_extend(key);
        case KEY_DELETED:
                return why_not_release(key);
        case KEY_UNCHANGED:
        case KEY_CREATED:
                break;
        }

        return NULL;
}

/* --- the steps --- */

static void add_step(struct plan *plan, enum dlock_operation operation, const struct key *key)
{
        plan->steps[plan->count] = (struct plan_step){ .operation = operation, .key = key };
        plan->count++;
}

static bool is_created_like(const struct key *key, const struct key *other)
{
        return find_change(key) == KEY_CREATED && key->left_ms == other->left_ms &&
               key_value_equal(&key->value, &other->value);
}

/* If a command creates a key, one preempt must acquire all its keys. Only that proves that they are all still free. */
static bool plan_preempt(const struct keys *keys, struct plan *plan, struct reply *reply)
{
        const struct key *first = &keys->at[0];

        for (size_t i = 0; i < keys->count; i++)
                if (!is_created_like(&keys->at[i], first))
                        return reply_fail(reply,
                                          "ERR a command must acquire all of its keys, with one value and one time");

        add_step(plan, DLOCK_OP_PREEMPT, first);
        return true;
}

/* The cluster never shortens a lease that has several locks, and still says yes (SAFETY.md X7). After "MSETNX a 1 b 1",
 * "EXPIRE a 10" would thus leave a key that never expires. So a read checks the first TTL of a key. */
static void plan_extension(struct plan *plan, const struct key *key)
{
        add_step(plan, DLOCK_OP_EXTEND, key);
        if (key->read.left_ms == KEY_NEVER && key->left_ms != KEY_NEVER)
                add_step(plan, DLOCK_OP_SHOW, key);
}

bool keys_plan(const struct keys *keys, struct plan *plan, struct reply *reply)
{
        plan->count = 0;
        plan->steps_done = 0;
        plan->has_released = false;

        for (size_t i = 0; i < keys->count; i++) {
                const char *refusal = why_not_change(&keys->at[i]);

                if (refusal)
                        return reply_fail(reply, "ERR %s %s", keys->at[i].lock, refusal);
        }

        for (size_t i = 0; i < keys->count; i++)
                if (find_change(&keys->at[i]) == KEY_CREATED)
                        return plan_preempt(keys, plan, reply);

        /* A command cannot begin again after a release, so the extensions come first. */
        for (size_t i = 0; i < keys->count; i++)
                if (find_change(&keys->at[i]) == KEY_REWRITTEN)
                        plan_extension(plan, &keys->at[i]);

        for (size_t i = 0; i < keys->count; i++)
                if (find_change(&keys->at[i]) == KEY_DELETED)
                        add_step(plan, DLOCK_OP_RELEASE, &keys->at[i]);

        return true;
}

/* --- following the plan --- */

bool plan_is_done(const struct plan *plan)
{
        return plan->steps_done == plan->count;
}

struct dlock_request plan_make_request(const struct plan *plan, const char *const locks[], size_t lock_count,
                                       char note[DLOCK_NOTE_MAX + 1])
{
        assert(!plan_is_done(plan));

        const struct plan_step *step = &plan->steps[plan->steps_done];
        const struct key *key = step->key;
        const uint64_t wanted_ms = key->left_ms == KEY_NEVER ? DLOCK_FIXED_NEVER : (uint64_t)key->left_ms;
        struct dlock_request request = { .operation = step->operation, .lock = key->lock };

        if (step->operation == DLOCK_OP_PREEMPT) {
                /* The further keys have the same value and time as the first one. */
                request.fixed_ms = wanted_ms;
                request.further = locks + 1;
                request.further_count = lock_count - 1;
                request.note = key_value_to_note(&key->value, note);
                return request;
        }

        if (step->operation == DLOCK_OP_SHOW) {
                request.consistent = true;
                return request;
        }

        /* The token is the number of the grant. So only the hold that was read is changed (ADD-ONS.md Z1). */
        request.token = key->read.token;

        if (step->operation == DLOCK_OP_EXTEND) {
                request.fixed_ms = wanted_ms;
                /* A command that has read 5 s and asks for 10 s means to prolong the hold. If another client has
                 * extended it to 60 s in between, those must stay (ADD-ONS.md Z6). Only one that asks for less than 5 s
                 * means to shorten it. */
                request.only_longer = wanted_ms >= (uint64_t)key->read.left_ms;
        }
        return request;
}

static void check_first_ttl(struct plan *plan, const struct dlock_answer *answer, struct reply *reply)
{
        const struct key *key = plan->steps[plan->steps_done].key;
        const bool is_same_hold = answer->count > 0 && answer->rows[0].token == key->read.token;

        plan->steps_done++;
        if (is_same_hold && answer->rows[0].ttl_ms == 0) {
                reply_fail(reply, "ERR %s was acquired with other keys and without a TTL: it cannot get one now",
                           key->lock);
                plan->steps_done = plan->count;
        }
}

bool plan_take_answer(struct plan *plan, const struct dlock_answer *answer, struct reply *reply)
{
        if (answer->operation == DLOCK_OP_SHOW) {
                check_first_ttl(plan, answer, reply);
                return true;
        }

        /* A no means that the hold has changed since the read. But a command that has released another key cannot begin
         * again. Only releases are left then, and a hold that is gone counts as released. */
        if (answer->outcome == DLOCK_NO && !plan->has_released)
                return false;

        plan->has_released = answer->operation == DLOCK_OP_RELEASE;
        plan->steps_done++;
        return true;
}

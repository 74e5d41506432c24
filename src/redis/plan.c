/* plan.c - finds how each key has changed, checks that change, and orders the requests.
 *
 * reply_fail() replaces the reply by an error, and returns false. */
#include "redis/plan.h"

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

        /* The value of a hold never changes, so a request for that hold also checks its value (SAFETY.md Z2). */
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

bool keys_plan(const struct keys *keys, struct plan *plan, struct reply *reply)
{
        plan->count = 0;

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
                        add_step(plan, DLOCK_OP_EXTEND, &keys->at[i]);

        for (size_t i = 0; i < keys->count; i++)
                if (find_change(&keys->at[i]) == KEY_DELETED)
                        add_step(plan, DLOCK_OP_RELEASE, &keys->at[i]);

        return true;
}

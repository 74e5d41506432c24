/* cause.c - names the causes of refusals (enum dlock_cause), and infers the cause if a node has sent none.
 *
 * Nodes before 1.3.0 send no cause. So this file infers it from the other fields of their answer, and from its
 * "reason", which is a sentence for people. That is safe only because released versions no longer change their
 * sentences. No other client code may look for words in a reason. */
#include "libdlock/cause.h"

#include <string.h>

#include "base/cleanup.h"
#include "dlock.h"

static const struct {
        const char *name;
        bool is_temporary; /* the same request may succeed later */
} causes[] = {
        [DLOCK_CAUSE_NONE] = { .name = "" },
        [DLOCK_CAUSE_HELD] = { .name = "held", .is_temporary = true },
        [DLOCK_CAUSE_RESERVED] = { .name = "reserved", .is_temporary = true },
        [DLOCK_CAUSE_LOCK_DELAY] = { .name = "lock-delay", .is_temporary = true },
        [DLOCK_CAUSE_TOO_SOON] = { .name = "too-soon", .is_temporary = true },
        [DLOCK_CAUSE_RULE] = { .name = "rule" },
        [DLOCK_CAUSE_RULE_TCP] = { .name = "rule-tcp" },
        [DLOCK_CAUSE_FOREIGN_CLIENT] = { .name = "foreign-client" },
        [DLOCK_CAUSE_LIMIT] = { .name = "limit", .is_temporary = true },
        [DLOCK_CAUSE_OLD_VERSION] = { .name = "old-version" },
        [DLOCK_CAUSE_RECOVERING] = { .name = "recovering", .is_temporary = true },
        [DLOCK_CAUSE_NOT_READY] = { .name = "not-ready", .is_temporary = true },
        [DLOCK_CAUSE_TIMED_OUT] = { .name = "timed-out", .is_temporary = true },
        [DLOCK_CAUSE_GIVEN_UP] = { .name = "given-up", .is_temporary = true },
        [DLOCK_CAUSE_ENDED] = { .name = "ended" },
        [DLOCK_CAUSE_BROKEN] = { .name = "broken" },
        [DLOCK_CAUSE_NOT_HELD] = { .name = "not-held" },
        [DLOCK_CAUSE_NOT_FOUND] = { .name = "not-found" },
        [DLOCK_CAUSE_PERMISSION] = { .name = "permission" },
        [DLOCK_CAUSE_INVALID] = { .name = "invalid" },
        [DLOCK_CAUSE_FAILED] = { .name = "failed" },
};

const char *dlock_cause_name(int cause)
{
        return (size_t)cause < ARRAY_SIZE(causes) ? causes[cause].name : "other";
}

int dlock_cause_is_temporary(int cause)
{
        return (size_t)cause < ARRAY_SIZE(causes) && causes[cause].is_temporary;
}

/* --- older nodes --- */

static const struct {
        enum dlock_cause cause;
        const char *words;
} phrases[] = {
        { DLOCK_CAUSE_FOREIGN_CLIENT, "this client id belongs to" },
        { DLOCK_CAUSE_RECOVERING, "the cluster was restored" },
        { DLOCK_CAUSE_RECOVERING, "the cluster began anew" },
        { DLOCK_CAUSE_OLD_VERSION, "runs an older version" },
        { DLOCK_CAUSE_LIMIT, "limit reached" },
        { DLOCK_CAUSE_LIMIT, "reached its limit" },
        { DLOCK_CAUSE_LIMIT, "which is the limit" },
        { DLOCK_CAUSE_LIMIT, "holds as many locks" },
        { DLOCK_CAUSE_LIMIT, "too many watches" },
        { DLOCK_CAUSE_LIMIT, "watches as much as" },
        { DLOCK_CAUSE_NOT_READY, "try again in a moment" },
        { DLOCK_CAUSE_NOT_READY, "not a member of a cluster yet" },
        { DLOCK_CAUSE_NOT_READY, "too few of the other voters" },
        { DLOCK_CAUSE_PERMISSION, "only root" },
        { DLOCK_CAUSE_PERMISSION, "is a guest of" },
        { DLOCK_CAUSE_PERMISSION, "this job belongs to" },
        { DLOCK_CAUSE_NOT_FOUND, "no member has this name" },
        { DLOCK_CAUSE_NOT_FOUND, "no open code has" },
        { DLOCK_CAUSE_NOT_FOUND, "this backup no longer" },
        { DLOCK_CAUSE_NOT_FOUND, "this backup is not here" },
        { DLOCK_CAUSE_RESERVED, "it is free, but" },
        { DLOCK_CAUSE_BROKEN, "an operator broke" },
        { DLOCK_CAUSE_BROKEN, "an operator has broken" },
        { DLOCK_CAUSE_ENDED, "has ended" },
};

/* Returns the cause of the first row of phrases[] whose words are in the reason. If no row matches, it returns the
 * parameter "otherwise". */
static int search_reason(const char *reason, enum dlock_cause otherwise)
{
        for (size_t i = 0; i < ARRAY_SIZE(phrases); i++)
                if (strstr(reason, phrases[i].words))
                        return (int)phrases[i].cause;
        return (int)otherwise;
}

int cause_infer_rejection(enum wire_type type, const char *reason)
{
        return search_reason(reason, type == WIRE_BACKUP ? DLOCK_CAUSE_FAILED : DLOCK_CAUSE_INVALID);
}

/* Infers why an older node has answered no. A no to a check is a normal answer, and has no cause. */
static int infer_no(enum wire_type type, const struct wire_result *result)
{
        if (type == WIRE_CHECK)
                return DLOCK_CAUSE_NONE;
        if (type == WIRE_REMOVE_JOB || type == WIRE_EVICT || type == WIRE_SET_RULE || type == WIRE_RESET_PERIOD)
                return DLOCK_CAUSE_NOT_FOUND;
        if (result->free_in_ms > 0)
                return DLOCK_CAUSE_LOCK_DELAY;
        /* A token without an owner means that the lock is free, but was already used in its period. */
        if (result->owner.size == 0 && result->token != 0)
                return DLOCK_CAUSE_TOO_SOON;
        return search_reason(result->reason, type == WIRE_PREEMPT ? DLOCK_CAUSE_HELD : DLOCK_CAUSE_NOT_HELD);
}

static int infer_rejection(enum wire_type type, const struct wire_result *result)
{
        static const char over_tcp[] = "a client over TCP";

        /* In a rejection, the field "holders" says whether an access rule has refused the user. */
        const bool is_by_rule = result->holders == WIRE_HOLDERS_FORBIDDEN;
        if (!is_by_rule)
                return cause_infer_rejection(type, result->reason);

        /* Only the beginning is compared, because the rest has the rule's name, which may contain any words. */
        if (strncmp(result->reason, over_tcp, strlen(over_tcp)) == 0)
                return DLOCK_CAUSE_RULE_TCP;
        return DLOCK_CAUSE_RULE;
}

int cause_of_result(enum wire_type type, const struct wire_result *result)
{
        if (result->cause != DLOCK_CAUSE_NONE)
                return result->cause;
        if (result->outcome == WIRE_NO)
                return infer_no(type, result);
        if (result->outcome == WIRE_REJECTED)
                return infer_rejection(type, result);
        return DLOCK_CAUSE_NONE;
}

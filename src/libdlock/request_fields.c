/* request_fields.c - checks what the caller asks for, and copies it into a request.
 *
 * The parameter "asked" is the caller's request, and "request" is the library's copy that will be sent. The functions
 * that check and copy fields return 0, or -errno after they have set the error message. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "libdlock/internal.h"

/* How long an invite is valid if the caller gives no time. */
#define INVITE_MS 3600000

/* Checks the text, and copies it into *name. The parameter "what" says in the error message what the text is, such as
 * "lock name". */
int request_set_name(struct dlock *dlock, struct lock_name *name, const char *text, const char *what, bool may_be_empty)
{
        if (may_be_empty && (!text || !*text))
                return 0;
        /* Reading one byte past the limit is enough to see that a name is too long. */
        if (!text || !lock_name_set(name, text, strnlen(text, DLOCK_NAME_MAX + 1)))
                return set_error(dlock, -EINVAL,
                                 "invalid %s: expected %d to %d bytes of UTF-8 without control characters", what,
                                 may_be_empty ? 0 : 1, DLOCK_NAME_MAX);
        return 0;
}

static int set_node(struct dlock *dlock, char name[LIMIT_NODE_NAME_BYTES + 1], const char *text)
{
        size_t size = text ? strnlen(text, LIMIT_NODE_NAME_BYTES + 1) : 0;

        if (!text || !node_name_is_valid(text, size))
                return set_error(dlock, -EINVAL,
                                 "invalid node name: expected 1 to %d letters, digits, '.', '_' and '-'",
                                 LIMIT_NODE_NAME_BYTES);
        (void)memcpy(name, text, size + 1);
        return 0;
}

/* Copies a rule. asked->lock is the name of the rule, and asked->note lists the users that it allows. */
static int set_rule(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const char *who = asked->note ? asked->note : "";

        if (!rule_who_is_valid(who))
                return set_error(dlock, -EINVAL, "invalid rule: expected up to %d bytes of USER, USER@HOSTS and @HOSTS",
                                 LIMIT_RULE_BYTES);
        /* The request needs its own copy of the list of users. It borrows the buffer holder_bytes, which a rule does
         * not otherwise use. The final NUL is copied too, but is not sent. */
        bytes_put(&request->holder_bytes, who, strlen(who) + 1);
        request->who = request->holder_bytes.data;
        request->who_size = strlen(who);
        return request_set_name(dlock, &request->name, asked->lock, "lock name", false);
}

static int set_user(struct dlock *dlock, const char *text, struct request *request)
{
        if (!text || !principal_set(&request->user, text, strnlen(text, LIMIT_PRINCIPAL_BYTES + 1)))
                return set_error(dlock, -EINVAL,
                                 "invalid user: expected one such as uid:1000, as dlockctl show prints it");
        return 0;
}

/* Copies the two names of a request for a page of rows: the lock or prefix, and the name after which the page begins.
 * Both may be empty. */
static int set_page(struct dlock *dlock, const struct dlock_request *asked, const char *what, struct request *request)
{
        int r = request_set_name(dlock, &request->name, asked->lock, what, true);

        return r < 0 ? r : request_set_name(dlock, &request->after, asked->after, "lock name", true);
}

/* Copies what the operation acts on, such as a lock, a node or a user. */
static int set_operand(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const struct operation *operation = operation_find(asked->operation);

        if (!operation)
                return set_error(dlock, -EINVAL, "unknown operation");
        switch (operation->operand) {
        case OPERAND_NONE:
                break;
        case OPERAND_LOCK:
                return request_set_name(dlock, &request->name, asked->lock, "lock name", false);
        case OPERAND_LOCK_OR_ALL:
                return request_set_name(dlock, &request->name, asked->lock, "lock name", true);
        case OPERAND_LOCK_OR_PAGE:
                return set_page(dlock, asked, "lock name", request);
        case OPERAND_PREFIX_PAGE:
                return set_page(dlock, asked, "prefix of lock names", request);
        case OPERAND_PREFIX_OR_LOCK:
                return request_set_name(dlock, &request->name, asked->lock,
                                        asked->exact ? "lock name" : "prefix of lock names", !asked->exact);
        case OPERAND_RULE:
                return set_rule(dlock, asked, request);
        case OPERAND_NODE:
                return set_node(dlock, request->node, asked->node);
        case OPERAND_NODE_OR_NONE:
                return asked->node ? set_node(dlock, request->node, asked->node) : 0;
        case OPERAND_USER:
                /* The caller's request has no field for a user, so the user comes in the field "node". */
                return set_user(dlock, asked->node, request);
        }
        return 0;
}

/* Checks and copies the session, the time to live and the lock-delay. */
static int set_lease(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        bool is_preempt = asked->operation == DLOCK_OP_PREEMPT, is_open = asked->operation == DLOCK_OP_OPEN;
        bool needs_session = asked->operation == DLOCK_OP_CLOSE || asked->operation == DLOCK_OP_RENEW;
        uint32_t ttl_ms = is_preempt || is_open || asked->operation == DLOCK_OP_RENEW ? asked->ttl_ms : 0;

        request->ttl_ms = ttl_ms;
        request->session = is_preempt || needs_session ? asked->session : 0;
        request->delay_ms = is_preempt || is_open ? asked->lock_delay_ms : 0;

        if (needs_session && asked->session == 0)
                return set_error(dlock, -EINVAL, "missing session: expected the session's id, or the token of a lease");
        if (is_preempt && asked->session != 0 && ttl_ms != 0)
                return set_error(dlock, -EINVAL, "conflicting session and time to live: expected only one of them");
        if ((is_open || ttl_ms != 0) && (ttl_ms < DLOCK_TTL_MIN || ttl_ms > DLOCK_TTL_MAX))
                return set_error(dlock, -EINVAL, "invalid time to live: expected %d ms to 24 hours", DLOCK_TTL_MIN);
        if (request->delay_ms > DLOCK_LOCK_DELAY_MAX)
                return set_error(dlock, -EINVAL, "invalid lock-delay: expected up to %d min",
                                 DLOCK_LOCK_DELAY_MAX / 60000);
        if (request->delay_ms != 0 && ttl_ms == 0)
                return set_error(dlock, -EINVAL, "lock-delay without a lease: expected a time to live for it");
        return 0;
}

static int set_slots_wait_and_keep(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        request->wait_ms = asked->operation == DLOCK_OP_PREEMPT ? asked->wait_ms : 0;
        request->wait = request->wait_ms > 0;
        /* A wait so long that the sum could overflow, such as an endless one, gets no deadline. */
        request->wait_until = request->wait_ms < UINT64_MAX / 2 ? clock_boottime_ms() + request->wait_ms : UINT64_MAX;
        if (asked->operation != DLOCK_OP_PREEMPT)
                return 0;

        if (asked->slots > DLOCK_SLOTS_MAX && asked->slots != DLOCK_SHARED)
                return set_error(dlock, -EINVAL, "invalid slots: expected 1 to %d, or DLOCK_SHARED", DLOCK_SLOTS_MAX);
        /* A lock with one slot is an exclusive lock, which the protocol writes as 0 slots. */
        request->slots = asked->slots == 1 ? 0 : (uint16_t)asked->slots;

        /* A preempt needs a lease if it waits or has "consistent" set, so that the lock does not stay held if the
         * caller dies before it gets the answer. If the caller has asked for neither a lease nor a session, the library
         * adds a temporary lease. After the grant it sends a KEEP, which turns that lease into a hold without a time
         * limit. */
        request->keeps = (request->wait || asked->consistent) && asked->ttl_ms == 0 && asked->session == 0;
        if (request->keeps)
                request->ttl_ms = WAIT_TTL_MS;
        return 0;
}

static int set_token(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        bool is_required = operation_has(asked->operation, OPERATION_NEEDS_TOKEN);

        if (is_required && asked->token == 0)
                return set_error(dlock, -EINVAL, "missing token: expected the token of the hold, from its grant");
        if (is_required || asked->operation == DLOCK_OP_RELEASE || asked->operation == DLOCK_OP_CHECK)
                request->token = asked->token;
        /* For a release without a token, the library first finds the token with a consistent check. */
        request->finding = asked->operation == DLOCK_OP_RELEASE && asked->token == 0;
        request->consistent = asked->consistent || request->finding;
        return 0;
}

/* Checks and copies the time of a fixed lease, and checks that the fields of the earlier steps fit such a lease. */
static int set_fixed(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        /* Only two requests have a fixed lease: an extend, and a preempt with fixed_ms. */
        if (asked->operation != DLOCK_OP_EXTEND && (asked->operation != DLOCK_OP_PREEMPT || asked->fixed_ms == 0))
                return 0;
        if (asked->fixed_ms == 0 || (asked->fixed_ms > DLOCK_FIXED_MAX && asked->fixed_ms != DLOCK_FIXED_NEVER))
                return set_error(dlock, -EINVAL, "invalid time of a fixed lease: expected 1 ms to 40 days, or never");
        request->fixed = true;
        request->only_longer = asked->operation == DLOCK_OP_EXTEND && asked->only_longer;
        /* The fixed lease replaces a temporary one, so no KEEP follows the grant. The protocol sends its time in
         * ttl_ms. */
        request->keeps = false;
        request->ttl_ms = asked->fixed_ms == DLOCK_FIXED_NEVER ? FIXED_NEVER : (uint32_t)asked->fixed_ms;
        /* request->fields is another view of the members that were set so far, such as slots and wait. */
        if (asked->ttl_ms != 0 || !lock_fields_agree(&request->fields))
                return set_error(dlock, -EINVAL,
                                 "invalid fixed lease: expected no time to live, session, wait, slots or period");
        return 0;
}

static int compare_names(const void *a, const void *b)
{
        return lock_name_compare(a, b);
}

/* Copies the names of a preempt for several locks, in sorted order. request->name gets the first name in that order,
 * and request->further gets the others. request->asked_first has the name that the caller gave first. */
static int set_extra_locks(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        struct lock_name names[DLOCK_LOCKS_MAX] = { request->name };
        size_t count = asked->operation == DLOCK_OP_PREEMPT ? asked->further_count + 1 : 1;

        if (count == 1)
                return 0;
        if (asked->further_count >= DLOCK_LOCKS_MAX)
                return set_error(dlock, -EINVAL, "too many locks: expected up to %d at once", DLOCK_LOCKS_MAX);
        if (request->slots != 0 || request->period_ms != 0)
                return set_error(
                        dlock, -EINVAL,
                        "several locks with slots or a period: expected only exclusive locks without a period");
        for (size_t i = 1; i < count; i++)
                if (request_set_name(dlock, &names[i], asked->further[i - 1], "lock name", false) < 0)
                        return -EINVAL;
        qsort(names, count, sizeof(names[0]), compare_names);
        request->asked_first = request->name;
        request->name = names[0];
        for (size_t i = 1; i < count; i++) {
                if (lock_name_equal(&names[i], &names[i - 1]))
                        return set_error(dlock, -EINVAL, "%s is named twice: expected each lock once", names[i].text);
                lock_name_put(&request->further_bytes, &names[i]);
        }
        request->further = (struct names_view){ .data = request->further_bytes.data,
                                                .size = (uint16_t)request->further_bytes.size,
                                                .count = (uint8_t)(count - 1) };
        return 0;
}

/* Checks and copies an invite, which lets new nodes join. asked->note is their role, asked->limit is their number, and
 * asked->period_ms is how long the invite is valid.
 *
 * asked->node is the name of the node to replace. If asked->exact is set, asked->node is a "stem" instead: with the
 * stem "web", the new nodes are named "web-1", "web-2" and so on. */
static int set_invite(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const char *role = asked->note ? asked->note : "";

        request->witness = strcmp(role, "witness") == 0;
        request->guest = strcmp(role, "guest") == 0;
        request->limit = (uint16_t)(asked->limit ? asked->limit : 1);
        request->invite_ms = asked->period_ms ? asked->period_ms : INVITE_MS;
        if (*role && !request->witness && !request->guest)
                return set_error(dlock, -EINVAL, "invalid role: expected witness or guest");
        if (asked->limit > LIMIT_MEMBERS)
                return set_error(dlock, -EINVAL, "invalid number of nodes: expected 1 to %d", LIMIT_MEMBERS);
        request->is_stem = asked->exact && asked->node;
        if (request->is_stem && strlen(asked->node) > LIMIT_STEM_BYTES)
                return set_error(dlock, -EINVAL, "invalid name for new nodes: expected up to %d bytes",
                                 LIMIT_STEM_BYTES);
        if (asked->node && !request->is_stem && request->limit != 1)
                return set_error(dlock, -EINVAL, "invalid number of nodes: expected one to replace %s", asked->node);
        if (request->invite_ms > LIMIT_INVITE_MS)
                return set_error(dlock, -EINVAL, "invalid time for an invite: expected up to 30 days");
        return 0;
}

/* Checks and copies the fields that choose the rows of an answer. */
static int set_row_selection(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        /* A list can ask for only the locks that have waiters. That flag is a bit in the caller's limit. */
        bool only_waited = asked->operation == DLOCK_OP_LIST && (asked->limit & DLOCK_LIST_WAITED);
        uint32_t limit = only_waited ? asked->limit - DLOCK_LIST_WAITED : asked->limit;

        if (limit > DLOCK_PAGE_MAX)
                return set_error(dlock, -EINVAL, "invalid limit: expected 1 to %d rows", DLOCK_PAGE_MAX);
        request->limit = (uint16_t)(limit ? limit : DLOCK_PAGE_MAX);
        request->after_index = asked->after_index;
        /* DLOCK_OP_LAST_GRANT is sent as a show with a special value in after_token. */
        request->after_token = asked->operation == DLOCK_OP_LAST_GRANT ? WIRE_LAST_GRANT : asked->after_token;
        /* A page of a list can end among the holders of one lock. So the next page begins in the lock asked->after,
         * with the first holder whose token is above after_token. If the caller gives no token, the page must begin
         * with the next lock. UINT64_MAX achieves that, because no token is above it. */
        if (asked->operation == DLOCK_OP_LIST && asked->after_token == 0)
                request->after_token = UINT64_MAX;

        /* The protocol has one flag, "exact", whose meaning depends on the operation. */
        if (asked->operation == DLOCK_OP_LIST)
                request->exact = only_waited;
        else
                request->exact = asked->operation == DLOCK_OP_JOBS ? asked->with_schedules : asked->exact;
        return 0;
}

/* Each step may rely on the fields that the steps before it have set. */
static int (*const steps[])(struct dlock *dlock, const struct dlock_request *asked, struct request *request) = {
        set_operand,        set_lease, set_slots_wait_and_keep, set_token,
        request_set_period, set_fixed, set_extra_locks,         set_row_selection,
};

int request_set_fields(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        int r = 0;

        for (size_t i = 0; r == 0 && i < ARRAY_SIZE(steps); i++)
                r = steps[i](dlock, asked, request);
        if (r < 0)
                return r;
        if (asked->backup == 0 && asked->offset != 0)
                return set_error(dlock, -EINVAL, "invalid offset: expected 0 for a new backup");
        if (asked->timeout_ms > LIMIT_DEADLINE_MS)
                return set_error(dlock, -EINVAL, "invalid timeout: expected 1 ms to 1 hour");

        request->operation = asked->operation;
        request->now = asked->now;
        request->backup = asked->backup;
        request->offset = asked->offset;
        request->timeout_ms = asked->timeout_ms ? asked->timeout_ms : dlock->timeout_ms;
        if (asked->operation == DLOCK_OP_INVITE)
                r = set_invite(dlock, asked, request);
        else if (asked->operation == DLOCK_OP_DUE)
                r = request_set_due(dlock, asked, request);
        else if (operation_has(asked->operation, OPERATION_NAMES_HOLDER | OPERATION_HAS_STATE))
                r = holder_describe(dlock, asked, request);
        if (r == 0)
                r = identity_load_cluster(dlock);
        if (r == 0 && request_names_client(request))
                r = identity_load_client(dlock);
        return r;
}

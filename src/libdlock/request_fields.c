/* request_fields.c - checks what the caller asks for, and copies it into a request.
 *
 * A program describes every operation with the same struct dlock_request, of which each operation uses a few fields.
 * Here "asked" is that struct, and "request" is the library's copy that will be sent, which begins empty. Old programs
 * must keep working, so some fields have a second meaning in one operation. The comments name each such case.
 *
 * request_set_fields(), at the end, has the steps. Each returns 0, or -errno through set_error(), which stores a
 * message in the handle. The first error ends the work, and the caller frees the request. */
#include <errno.h>
#include <string.h>

#include "base/os/clock.h"
#include "format/needs.h"
#include "libdlock/internal.h"
#include "libdlock/request_lease.h"

/* How long an invite is valid if the caller gives no time. */
#define INVITE_MS 3600000

/* --- the operand: what the operation acts on --- */

/* Checks the text, and copies it into *name. The parameter "what" says in the error message what the text is, such as
 * "lock name". */
int request_set_name(struct dlock *dlock, struct lock_name *name, const char *text, const char *what, bool may_be_empty)
{
        if (may_be_empty && (!text || text[0] == '\0'))
                return 0;
        /* Reading one byte past the limit is enough to see that a name is too long. */
        if (!text || !lock_name_set(name, text, strnlen(text, DLOCK_NAME_MAX + 1)))
                return set_error(dlock, -EINVAL,
                                 "invalid %s: expected %d to %d bytes of UTF-8 without control characters", what,
                                 may_be_empty ? 0 : 1, DLOCK_NAME_MAX);
        return 0;
}

static int set_lock(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        return request_set_name(dlock, &request->name, asked->lock, "lock name", /* may_be_empty= */ false);
}

static int set_optional_name(struct dlock *dlock, struct lock_name *name, const char *text, const char *what)
{
        return request_set_name(dlock, name, text, what, /* may_be_empty= */ true);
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
        return set_lock(dlock, asked, request);
}

static int set_needs(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const size_t size = asked->note ? strlen(asked->note) : 0;
        struct needs_record record;

        if (!needs_record_parse((const uint8_t *)asked->note, size, &record))
                return set_error(dlock, -EINVAL, "invalid record of what a service or a job uses");
        /* As for a rule, the copy is in holder_bytes. */
        bytes_put(&request->holder_bytes, asked->note, size);
        request->needs = request->holder_bytes.data;
        request->needs_size = size;
        request->token = asked->token;
        return set_lock(dlock, asked, request);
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
        int r = set_optional_name(dlock, &request->name, asked->lock, what);

        return r < 0 ? r : set_optional_name(dlock, &request->after, asked->after, "lock name");
}

static int set_operand(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const struct operation *operation = operation_find(asked->operation);

        if (!operation)
                return set_error(dlock, -EINVAL, "unknown operation");
        switch (operation->operand) {
        case OPERAND_NONE:
                break;
        case OPERAND_LOCK:
                return set_lock(dlock, asked, request);
        case OPERAND_LOCK_OR_ALL:
                return set_optional_name(dlock, &request->name, asked->lock, "lock name");
        case OPERAND_LOCK_OR_PAGE:
                return set_page(dlock, asked, "lock name", request);
        case OPERAND_PREFIX_PAGE:
                return set_page(dlock, asked, "prefix of lock names", request);
        case OPERAND_PREFIX_OR_LOCK:
                if (asked->exact)
                        return set_lock(dlock, asked, request);
                return set_optional_name(dlock, &request->name, asked->lock, "prefix of lock names");
        case OPERAND_RULE:
                return set_rule(dlock, asked, request);
        case OPERAND_NEEDS:
                return set_needs(dlock, asked, request);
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

/* --- holds and sessions --- */

/* A "hold" is one grant of a lock, and its token identifies it. */
static int set_token(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const bool is_required = operation_has(asked->operation, OPERATION_NEEDS_TOKEN);
        const bool is_optional = asked->operation == DLOCK_OP_RELEASE || asked->operation == DLOCK_OP_CHECK;

        if (is_required && asked->token == 0)
                return set_error(dlock, -EINVAL, "missing token: expected the token of the hold, from its grant");
        if (is_required || is_optional)
                request->token = asked->token;

        /* For a release without a token, the library first finds the token with a consistent check. */
        request->finding = asked->operation == DLOCK_OP_RELEASE && asked->token == 0;
        request->consistent = asked->consistent || request->finding;
        return 0;
}

/* Copies the fields that say how, and for how long, a lock is held. */
static int set_terms(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        if (asked->operation == DLOCK_OP_PREEMPT)
                return request_set_preempt(dlock, asked, request);
        if (asked->operation == DLOCK_OP_BEGIN || asked->operation == DLOCK_OP_RELEASE)
                return request_set_period(dlock, asked, request);
        if (asked->operation == DLOCK_OP_EXTEND)
                return request_set_extend(dlock, asked, request);
        if (asked->operation == DLOCK_OP_OPEN)
                return request_set_open(dlock, asked, request);
        if (asked->operation == DLOCK_OP_RENEW)
                return request_set_renew(dlock, asked, request);
        if (asked->operation == DLOCK_OP_CLOSE)
                return request_set_close(dlock, asked, request);

        return 0;
}

/* --- invites --- */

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
        request->is_stem = asked->exact && asked->node;

        if (role[0] != '\0' && !request->witness && !request->guest)
                return set_error(dlock, -EINVAL, "invalid role: expected witness or guest");
        if (asked->limit > LIMIT_MEMBERS)
                return set_error(dlock, -EINVAL, "invalid number of nodes: expected 1 to %d", LIMIT_MEMBERS);
        if (request->is_stem && strlen(asked->node) > LIMIT_STEM_BYTES)
                return set_error(dlock, -EINVAL, "invalid name for new nodes: expected up to %d bytes",
                                 LIMIT_STEM_BYTES);
        if (asked->node && !request->is_stem && request->limit != 1)
                return set_error(dlock, -EINVAL, "invalid number of nodes: expected one to replace %s", asked->node);
        if (request->invite_ms > LIMIT_INVITE_MS)
                return set_error(dlock, -EINVAL, "invalid time for an invite: expected up to 30 days");
        return 0;
}

/* --- the rows of an answer ---
 *
 * The protocol has one flag, "exact", whose meaning depends on the operation. */

static int set_row_limit(struct dlock *dlock, uint32_t limit, struct request *request)
{
        if (limit > DLOCK_PAGE_MAX)
                return set_error(dlock, -EINVAL, "invalid limit: expected 1 to %d rows", DLOCK_PAGE_MAX);
        request->limit = (uint16_t)(limit ? limit : DLOCK_PAGE_MAX);
        return 0;
}

static int set_list_selection(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        /* A list can ask for only the locks that have waiters. That flag is a bit in the caller's limit. */
        request->exact = (asked->limit & DLOCK_LIST_WAITED) != 0;
        request->only_notable = asked->only_notable != 0;
        request->only_services = asked->only_services != 0;
        if (request->exact + request->only_notable + request->only_services > 1)
                return set_error(
                        dlock, -EINVAL,
                        "invalid list: expected at most one of DLOCK_LIST_WAITED, only_notable and only_services");

        /* A page of a list can end among the holders of one lock. So the next page begins in the lock asked->after,
         * with the first holder whose token is above after_token. If the caller gives no token, the page must begin
         * with the next lock. UINT64_MAX achieves that, because no token is above it. */
        request->after_token = asked->after_token != 0 ? asked->after_token : UINT64_MAX;

        return set_row_limit(dlock, asked->limit & ~(uint32_t)DLOCK_LIST_WAITED, request);
}

static int set_row_selection(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        request->after_index = asked->after_index;
        if (asked->operation == DLOCK_OP_LIST)
                return set_list_selection(dlock, asked, request);

        request->exact = asked->operation == DLOCK_OP_JOBS ? asked->with_schedules : asked->exact;
        request->since_wall_ms = asked->since_wall_ms;
        if (asked->since_wall_ms != 0 && (asked->operation != DLOCK_OP_HISTORY || !asked->exact))
                return set_error(dlock, -EINVAL, "invalid since_wall_ms: expected a history with exact");
        /* DLOCK_OP_LAST_GRANT is sent as a show with a special value in after_token. */
        request->after_token = asked->operation == DLOCK_OP_LAST_GRANT ? WIRE_LAST_GRANT : asked->after_token;

        return set_row_limit(dlock, asked->limit, request);
}

/* --- the whole request --- */

static int set_common_fields(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        if (asked->backup == 0 && asked->offset != 0)
                return set_error(dlock, -EINVAL, "invalid offset: expected 0 for a new backup");
        if (asked->timeout_ms > LIMIT_DEADLINE_MS)
                return set_error(dlock, -EINVAL, "invalid timeout: expected 1 ms to 1 hour");

        request->operation = asked->operation;
        request->now = asked->now;
        request->backup = asked->backup;
        request->offset = asked->offset;
        request->timeout_ms = asked->timeout_ms ? asked->timeout_ms : dlock->timeout_ms;

        /* A wait so long that the sum could overflow, such as an endless one, gets no deadline. */
        request->wait_until = request->wait_ms < UINT64_MAX / 2 ? clock_boottime_ms() + request->wait_ms : UINT64_MAX;
        return 0;
}

/* Copies the description of an invite, of the due time of a job, or of the process that will hold a lock. */
static int set_description(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        if (asked->operation == DLOCK_OP_INVITE)
                return set_invite(dlock, asked, request);
        if (asked->operation == DLOCK_OP_DUE)
                return request_set_due(dlock, asked, request);
        if (operation_has(asked->operation, OPERATION_NAMES_HOLDER | OPERATION_HAS_STATE))
                return holder_describe(dlock, asked, request);

        return 0;
}

int request_set_fields(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        int r = set_operand(dlock, asked, request); /* comes first, because it refuses an unknown operation */

        if (r == 0)
                r = set_token(dlock, asked, request);
        if (r == 0)
                r = set_terms(dlock, asked, request);
        if (r == 0)
                r = set_row_selection(dlock, asked, request);
        if (r == 0)
                r = set_common_fields(dlock, asked, request); /* needs the wait of set_terms() */
        if (r == 0)
                r = set_description(dlock, asked, request); /* an invite replaces the limit of rows */

        /* The handle reads the ids of its cluster and its client from the user's files when it first needs them. */
        if (r == 0)
                r = identity_load_cluster(dlock);
        if (r == 0 && request_names_client(request))
                r = identity_load_client(dlock);
        return r;
}

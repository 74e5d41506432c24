/* request_table.c - the body of each type of request, and the type of its reply. Begin at the table "formats", at the
 * end.
 *
 * Each code_ function names the fields of a body in order, and serves both to write and to read it (base/codec.h).
 * codec.out is set while a body is written, and codec.in while one is read. codec_check marks a body that is being read
 * as malformed if its condition is false.
 *
 * A released body never changes, but it may get optional fields at its end. A reader knows that they are there if bytes
 * are left. */
#include <assert.h>
#include <string.h>

#include "base/cleanup.h"
#include "format/needs.h"
#include "wire/internal.h"

enum { REQUIRED = false, MAY_BE_EMPTY = true }; /* for names and client ids */

/* True if the body goes on with an optional field. A writer adds the field only if it is set. */
static bool has_optional_field(struct codec codec, bool is_set)
{
        return codec.out ? is_set : codec.in->left > 0;
}

/* A flag at the end of a body, which is left out if it is false. */
static void code_optional_flag(struct codec codec, bool *flag)
{
        if (!has_optional_field(codec, *flag))
                return;
        codec_bool(codec, flag);
        codec_check(codec, *flag);
}

/* --- changes of locks --- */

static void code_request_id(struct codec codec, struct wire_request *request)
{
        codec_id128(codec, &request->handle);
        codec_u64(codec, &request->seq);
        codec_client_id(codec, MAY_BE_EMPTY, &request->client);
}

static void code_lock_change(struct codec codec, struct wire_request *request)
{
        code_request_id(codec, request);
        codec_lock_name(codec, REQUIRED, &request->name);
}

static void code_preempt(struct codec codec, struct wire_request *request)
{
        code_lock_change(codec, request);
        lock_fields_code(codec, &request->fields);
        codec_flags(codec, 2, (bool *const[]){ &request->wait, &request->fixed });
        codec_holder_with_state(codec, &request->holder);
        codec_check(codec, lock_fields_agree(&request->fields));
}

static void code_hold_change(struct codec codec, struct wire_request *request)
{
        code_lock_change(codec, request);
        codec_u64(codec, &request->token);
}

static void code_release(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        lock_fields_code_end(codec, &request->fields);
}

static void code_begin(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        lock_fields_code_begin(codec, &request->fields);
}

static void code_break(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        codec_bool(codec, &request->now);
        codec_holder(codec, &request->holder);
}

static void code_note(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        codec_holder(codec, &request->holder);
}

static void code_set_state(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        codec_holder_with_state(codec, &request->holder);
}

static void code_extend(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        lock_fields_code_extend(codec, &request->fields);
}

static void code_due(struct codec codec, struct wire_request *request)
{
        code_hold_change(codec, request);
        codec_holder_with_state(codec, &request->holder);
        lock_fields_code_due(codec, &request->fields);
}

static void code_remove_job(struct codec codec, struct wire_request *request)
{
        code_lock_change(codec, request);
        codec_holder(codec, &request->holder);
}

static void code_await(struct codec codec, struct wire_request *request)
{
        codec_lock_name(codec, MAY_BE_EMPTY, &request->name);
        codec_u64(codec, &request->token);
        codec_bool(codec, &request->bound);
        codec_check(codec, request->token != 0);
}

/* --- sessions --- */

static void code_open(struct codec codec, struct wire_request *request)
{
        code_request_id(codec, request);
        codec_u32(codec, &request->ttl_ms);
        codec_u32(codec, &request->delay_ms);
        codec_holder(codec, &request->holder);
        codec_check(codec, limit_ttl_is_valid(request->ttl_ms));
        codec_check(codec, limit_delay_is_valid(request->ttl_ms, request->delay_ms));
}

static void code_close(struct codec codec, struct wire_request *request)
{
        code_request_id(codec, request);
        codec_u64(codec, &request->session);
        codec_check(codec, request->session != 0);
}

static void code_renew(struct codec codec, struct wire_request *request)
{
        codec_client_id(codec, MAY_BE_EMPTY, &request->client);
        codec_u64(codec, &request->session);
        codec_u32(codec, &request->ttl_ms);
        codec_check(codec, request->session != 0);
        codec_check(codec, request->ttl_ms == 0 || limit_ttl_is_valid(request->ttl_ms));
}

/* --- reads --- */

static void code_freshness(struct codec codec, struct wire_request *request)
{
        codec_u64(codec, &request->min_index);
        codec_bool(codec, &request->consistent);
}

static void code_read_one(struct codec codec, struct wire_request *request)
{
        code_freshness(codec, request);
        codec_lock_name(codec, REQUIRED, &request->name);
}

static void code_read_one_or_all(struct codec codec, struct wire_request *request)
{
        code_freshness(codec, request);
        codec_lock_name(codec, MAY_BE_EMPTY, &request->name);
}

static void code_report(struct codec codec, struct wire_request *request)
{
        code_read_one_or_all(codec, request);
        codec_lock_name(codec, MAY_BE_EMPTY, &request->after);
        code_optional_flag(codec, &request->exact);
}

static void code_ownership_check(struct codec codec, struct wire_request *request)
{
        code_read_one(codec, request);
        codec_client_id(codec, MAY_BE_EMPTY, &request->client);
        codec_u64(codec, &request->token);
}

static void code_show(struct codec codec, struct wire_request *request)
{
        code_read_one(codec, request);
        codec_u64(codec, &request->after_token);
}

static void code_limit(struct codec codec, struct wire_request *request)
{
        codec_u16(codec, &request->limit);
        codec_check(codec, request->limit > 0 && request->limit <= LIMIT_PAGE_ROWS);
}

/* A LIST or a HISTORY may have an option, in two more bytes. */
enum page_option {
        PAGE_PLAIN = 0,    /* is never written */
        PAGE_EXACT = 2,    /* limits a LIST to locks with waiters, and adds entries to a HISTORY (struct wire_page) */
        PAGE_NOTABLE = 3,  /* only of a LIST */
        PAGE_SERVICES = 4, /* only of a LIST */
};

static void code_page_option(struct codec codec, struct wire_request *request)
{
        uint16_t option = PAGE_PLAIN;

        if (request->exact)
                option = PAGE_EXACT;
        else if (request->only_notable)
                option = PAGE_NOTABLE;
        else if (request->only_services)
                option = PAGE_SERVICES;
        if (!has_optional_field(codec, option != PAGE_PLAIN))
                return;
        codec_u16(codec, &option);

        const bool is_for_list = option == PAGE_NOTABLE || option == PAGE_SERVICES;
        codec_check(codec, option == PAGE_EXACT || (is_for_list && request->type == WIRE_LIST));
        if (codec.in) {
                request->exact = option == PAGE_EXACT;
                request->only_notable = option == PAGE_NOTABLE;
                request->only_services = option == PAGE_SERVICES;
        }
}

static void code_list(struct codec codec, struct wire_request *request)
{
        codec_u64(codec, &request->min_index);
        codec_lock_name(codec, MAY_BE_EMPTY, &request->name);
        codec_lock_name(codec, MAY_BE_EMPTY, &request->after);
        codec_u64(codec, &request->after_token);
        code_limit(codec, request);
        code_page_option(codec, request);
}

static void code_history(struct codec codec, struct wire_request *request)
{
        codec_lock_name(codec, MAY_BE_EMPTY, &request->name);
        codec_u64(codec, &request->after_index);
        code_limit(codec, request);
        code_page_option(codec, request);
        if (!request->exact || !has_optional_field(codec, request->since_wall_ms != 0))
                return;
        codec_u64(codec, &request->since_wall_ms);
        codec_check(codec, request->since_wall_ms != 0);
}

static void code_watch(struct codec codec, struct wire_request *request)
{
        codec_lock_name(codec, MAY_BE_EMPTY, &request->name);
        codec_bool(codec, &request->exact);
        codec_u64(codec, &request->after_index);
        code_limit(codec, request);
        codec_check(codec, !request->exact || request->name.size > 0);
}

static void code_backup(struct codec codec, struct wire_request *request)
{
        codec_u64(codec, &request->min_index);
        codec_u64(codec, &request->backup);
        codec_u64(codec, &request->offset);
        codec_check(codec, request->backup != 0 || request->offset == 0);
}

/* --- administration --- */

static void code_node(struct codec codec, struct wire_request *request)
{
        wire_code_node_name(codec, REQUIRED, request->node);
}

static void code_evict(struct codec codec, struct wire_request *request)
{
        codec_principal(codec, &request->user);
        codec_holder(codec, &request->holder);
        codec_check(codec, request->holder.size > 0);
}

static void code_reset_period(struct codec codec, struct wire_request *request)
{
        codec_lock_name(codec, REQUIRED, &request->name);
        codec_u64(codec, &request->token);
        codec_holder(codec, &request->holder);
        codec_check(codec, request->token != 0);
}

static void code_role(struct codec codec, struct wire_request *request)
{
        enum { VOTER, WITNESS, GUEST };
        uint8_t role = request->guest ? GUEST : VOTER;

        if (request->witness)
                role = WITNESS;
        codec_u8(codec, &role);
        codec_check(codec, role <= GUEST);
        if (codec.in) {
                request->witness = role == WITNESS;
                request->guest = role == GUEST;
        }
}

/* "limit" is the number of nodes that may join with the invite. */
static bool is_invite_valid(const struct wire_request *request)
{
        const size_t name_size = strlen(request->node);

        if (request->invite_ms == 0 || request->invite_ms > LIMIT_INVITE_MS)
                return false;
        if (request->limit == 0 || request->limit > LIMIT_MEMBERS)
                return false;
        /* With the stem "web", the new nodes are named web-1, web-2 and so on. */
        if (request->is_stem)
                return name_size > 0 && name_size <= LIMIT_STEM_BYTES;
        /* Any other name is that of a member, which only one node can replace. */
        return name_size == 0 || request->limit == 1;
}

static void code_invite(struct codec codec, struct wire_request *request)
{
        wire_code_node_name(codec, MAY_BE_EMPTY, request->node);
        codec_u64(codec, &request->invite_ms);
        codec_u16(codec, &request->limit);
        code_role(codec, request);
        code_optional_flag(codec, &request->is_stem);
        codec_check(codec, is_invite_valid(request));
}

static void code_rule(struct codec codec, struct wire_request *request)
{
        char who[LIMIT_RULE_BYTES + 1];

        codec_lock_name(codec, REQUIRED, &request->name);
        codec_blob(codec, LIMIT_RULE_BYTES, &request->who, &request->who_size);
        if (!codec.in || codec.in->bad)
                return;
        wire_request_who(request, who);
        codec_check(codec, strlen(who) == request->who_size && rule_who_is_valid(who));
}

static void code_needs(struct codec codec, struct wire_request *request)
{
        codec_lock_name(codec, REQUIRED, &request->name);
        codec_u64(codec, &request->token);
        needs_record_code(codec, &request->needs, &request->needs_size);
}

/* --- the table --- */

struct request_format {
        enum wire_type reply;
        void (*code)(struct codec codec, struct wire_request *request); /* NULL: the body has only the deadline */
};

/* clang-format off */
static const struct request_format formats[] = {
        [WIRE_PREEMPT]       = { WIRE_RESULT,  code_preempt },
        [WIRE_CANCEL]        = { WIRE_RESULT,  code_lock_change },
        [WIRE_RELEASE]       = { WIRE_RESULT,  code_release },
        [WIRE_KEEP]          = { WIRE_RESULT,  code_hold_change },
        [WIRE_BEGIN]         = { WIRE_RESULT,  code_begin },
        [WIRE_BREAK]         = { WIRE_RESULT,  code_break },
        [WIRE_NOTE]          = { WIRE_RESULT,  code_note },
        [WIRE_SET_STATE]     = { WIRE_RESULT,  code_set_state },
        [WIRE_EXTEND]        = { WIRE_RESULT,  code_extend },
        [WIRE_DUE]           = { WIRE_RESULT,  code_due },
        [WIRE_REMOVE_JOB]    = { WIRE_RESULT,  code_remove_job },
        [WIRE_AWAIT]         = { WIRE_RESULT,  code_await },

        [WIRE_OPEN]          = { WIRE_RESULT,  code_open },
        [WIRE_CLOSE]         = { WIRE_RESULT,  code_close },
        [WIRE_RENEW]         = { WIRE_RESULT,  code_renew },

        [WIRE_CHECK]         = { WIRE_RESULT,  code_ownership_check },
        [WIRE_SHOW]          = { WIRE_ROWS,    code_show },
        [WIRE_QUEUE]         = { WIRE_ROWS,    code_show },
        [WIRE_LIST]          = { WIRE_ROWS,    code_list },
        [WIRE_HISTORY]       = { WIRE_EVENTS,  code_history },
        [WIRE_WATCH]         = { WIRE_CHANGES, code_watch },

        [WIRE_STATUS]        = { WIRE_STATE,   NULL },
        [WIRE_MEMBERS]       = { WIRE_ROSTER,  NULL },
        [WIRE_LINKS]         = { WIRE_PIECE,   NULL },
        [WIRE_METRICS]       = { WIRE_PIECE,   NULL },
        [WIRE_BACKUP]        = { WIRE_PIECE,   code_backup },

        [WIRE_TRANSFER]      = { WIRE_RESULT,  code_node },
        [WIRE_REMOVE]        = { WIRE_RESULT,  code_node },
        [WIRE_EVICT]         = { WIRE_RESULT,  code_evict },
        [WIRE_RESET_PERIOD]  = { WIRE_RESULT,  code_reset_period },

        [WIRE_INVITE]        = { WIRE_PIECE,   code_invite },
        [WIRE_INVITES]       = { WIRE_PIECE,   NULL },
        [WIRE_CANCEL_INVITE] = { WIRE_RESULT,  code_node },

        [WIRE_RULES]         = { WIRE_PIECE,   code_read_one_or_all },
        [WIRE_PREVIEW]       = { WIRE_PIECE,   code_rule },
        [WIRE_TEST_RULE]     = { WIRE_RESULT,  code_read_one },
        [WIRE_SET_RULE]      = { WIRE_RESULT,  code_rule },
        [WIRE_SET_NEEDS]     = { WIRE_RESULT,  code_needs },

        [WIRE_REPORT_FIRST ... WIRE_REPORT_LAST] = { WIRE_PIECE, code_report },
};
/* clang-format on */

enum wire_type wire_reply_type(enum wire_type request)
{
        return (size_t)request < ARRAY_SIZE(formats) ? formats[request].reply : 0;
}

void wire_code_request(struct codec codec, struct wire_request *request)
{
        if (wire_reply_type(request->type) == 0) {
                assert(codec.in);
                codec_check(codec, false);
                return;
        }
        codec_u32(codec, &request->deadline_ms);
        codec_check(codec, request->deadline_ms <= LIMIT_DEADLINE_MS);
        if (formats[request->type].code)
                formats[request->type].code(codec, request);
}

/* request.c - what clients say. */
#include <assert.h>
#include <string.h>

#include "wire/internal.h"

static void code_hello(struct codec codec, struct wire_hello *hello)
{
        codec_u16(codec, &hello->version_min);
        codec_u16(codec, &hello->version_max);
        codec_id128(codec, &hello->cluster);
        codec_client_id(codec, true, &hello->client);
        codec_bool(codec, &hello->assign);
        codec_u32(codec, &hello->pid);
        codec_check(codec, hello->version_min != 0 && hello->version_min <= hello->version_max);
        codec_check(codec, !hello->assign || hello->client.size == 0);
}

void wire_write_hello(struct bytes *out, const struct wire_hello *hello)
{
        size_t frame = wire_frame_begin(out, WIRE_HELLO, 0);

        code_hello((struct codec){ .out = out }, (struct wire_hello *)hello);
        wire_frame_end(out, frame, LIMIT_CLIENT_REQUEST_BYTES);
}

bool wire_read_hello(const struct wire_frame *frame, struct wire_hello *ret_hello)
{
        struct bytes_reader reader = bytes_reader_of(frame->body, frame->body_size);

        *ret_hello = (struct wire_hello){ 0 };
        code_hello((struct codec){ .in = &reader }, ret_hello);
        if (frame->type != WIRE_HELLO || frame->tag != 0)
                return false;
        /* A newer client may say more; what it said so far stays as it is for ever, so that versions can be compared. */
        return ret_hello->version_max > WIRE_VERSION_MAX ? !reader.bad : bytes_reader_finished(&reader);
}

static bool names_hold(enum wire_type type)
{
        return type == WIRE_RELEASE || type == WIRE_KEEP || type == WIRE_BREAK || type == WIRE_BEGIN ||
               type == WIRE_NOTE || type == WIRE_SET_STATE;
}

static void code_change(struct codec codec, struct wire_request *request)
{
        codec_id128(codec, &request->handle);
        codec_u64(codec, &request->seq);
        codec_client_id(codec, true, &request->client);
        codec_lock_name(codec, false, &request->name);
        if (names_hold(request->type))
                codec_u64(codec, &request->token);
        if (request->type == WIRE_PREEMPT) {
                lock_fields_code(codec, &request->fields);
                codec_bool(codec, &request->wait);
                codec_holder_with_state(codec, &request->holder);
                codec_check(codec, lock_fields_agree(&request->fields));
        } else if (request->type == WIRE_BREAK) {
                codec_bool(codec, &request->now);
                codec_holder(codec, &request->holder);
        } else if (request->type == WIRE_NOTE) {
                codec_holder(codec, &request->holder);
        } else if (request->type == WIRE_SET_STATE) {
                codec_holder_with_state(codec, &request->holder);
        } else if (request->type == WIRE_BEGIN) {
                lock_fields_code_begin(codec, &request->fields);
        } else if (request->type == WIRE_RELEASE) {
                lock_fields_code_end(codec, &request->fields);
        }
}

static void code_open(struct codec codec, struct wire_request *request)
{
        codec_id128(codec, &request->handle);
        codec_u64(codec, &request->seq);
        codec_client_id(codec, true, &request->client);
        codec_u32(codec, &request->ttl_ms);
        codec_u32(codec, &request->delay_ms);
        codec_holder(codec, &request->holder);
        codec_check(codec, limit_ttl_is_valid(request->ttl_ms) && limit_delay_is_valid(request->ttl_ms, request->delay_ms));
}

static void code_close(struct codec codec, struct wire_request *request)
{
        codec_id128(codec, &request->handle);
        codec_u64(codec, &request->seq);
        codec_client_id(codec, true, &request->client);
        codec_u64(codec, &request->session);
        codec_check(codec, request->session != 0);
}

static void code_renew(struct codec codec, struct wire_request *request)
{
        codec_client_id(codec, true, &request->client);
        codec_u64(codec, &request->session);
        codec_u32(codec, &request->ttl_ms);
        codec_check(codec, request->session != 0 && (request->ttl_ms == 0 || limit_ttl_is_valid(request->ttl_ms)));
}

static void code_check(struct codec codec, struct wire_request *request)
{
        codec_u64(codec, &request->min_index);
        codec_bool(codec, &request->consistent);
        codec_lock_name(codec, false, &request->name);
        if (request->type == WIRE_CHECK)
                codec_client_id(codec, true, &request->client);
        codec_u64(codec, request->type == WIRE_CHECK ? &request->token : &request->after_token);
}

/* Whoever takes the place of one node is one node. */
static void code_invite(struct codec codec, struct wire_request *request)
{
        enum { WITNESS = 1, GUEST = 2 };
        uint8_t role = request->witness ? WITNESS : request->guest ? GUEST : 0;

        wire_code_node_name(codec, true, request->node);
        codec_u64(codec, &request->period_ms);
        codec_u16(codec, &request->limit);
        codec_u8(codec, &role);
        if (codec.out ? request->is_stem : codec.in->left > 0) {
                codec_bool(codec, &request->is_stem);
                codec_check(codec, request->is_stem && *request->node && strlen(request->node) <= LIMIT_STEM_BYTES);
        }
        codec_check(codec, role <= GUEST && request->period_ms > 0 && request->period_ms <= LIMIT_INVITE_MS && request->limit > 0 &&
                                   request->limit <= (*request->node && !request->is_stem ? 1 : LIMIT_MEMBERS));
        if (codec.in) {
                request->witness = role == WITNESS;
                request->guest = role == GUEST;
        }
}

void wire_request_who(const struct wire_request *request, char ret_who[LIMIT_RULE_BYTES + 1])
{
        if (request->who_size > 0)
                memcpy(ret_who, request->who, request->who_size);
        ret_who[request->who_size] = 0;
}

static void code_rule(struct codec codec, struct wire_request *request)
{
        char who[LIMIT_RULE_BYTES + 1];

        codec_lock_name(codec, false, &request->name);
        codec_blob(codec, LIMIT_RULE_BYTES, &request->who, &request->who_size);
        if (!codec.in || codec.in->bad)
                return;
        wire_request_who(request, who);
        codec_check(codec, strlen(who) == request->who_size && rule_who_is_valid(who));
}

static void code_limit(struct codec codec, struct wire_request *request)
{
        codec_u16(codec, &request->limit);
        codec_check(codec, request->limit > 0 && request->limit <= LIMIT_PAGE_ROWS);
}

/* An exact LIST or HISTORY ends with two more bytes: the version of the protocol that introduced it. */
static void code_exact(struct codec codec, struct wire_request *request)
{
        uint16_t version = WIRE_VERSION_HOSTS;

        if (codec.in)
                request->exact = codec.in->left > 0;
        if (request->exact)
                codec_u16(codec, &version);
        codec_check(codec, version == WIRE_VERSION_HOSTS);
}

static void code_request(struct codec codec, struct wire_request *request)
{
        codec_u32(codec, &request->deadline_ms);
        codec_check(codec, request->deadline_ms <= LIMIT_DEADLINE_MS);
        switch ((int)request->type) {
        case WIRE_PREEMPT:
        case WIRE_RELEASE:
        case WIRE_CANCEL:
        case WIRE_KEEP:
        case WIRE_BREAK:
        case WIRE_BEGIN:
        case WIRE_NOTE:
        case WIRE_SET_STATE:
                code_change(codec, request);
                return;
        case WIRE_AWAIT:
                codec_lock_name(codec, true, &request->name);
                codec_u64(codec, &request->token);
                codec_bool(codec, &request->bound);
                codec_check(codec, request->token != 0);
                return;
        case WIRE_OPEN:
                code_open(codec, request);
                return;
        case WIRE_CLOSE:
                code_close(codec, request);
                return;
        case WIRE_RENEW:
                code_renew(codec, request);
                return;
        case WIRE_CHECK:
        case WIRE_SHOW:
        case WIRE_QUEUE:
                code_check(codec, request);
                return;
        case WIRE_LIST:
                codec_u64(codec, &request->min_index);
                codec_lock_name(codec, true, &request->name);
                codec_lock_name(codec, true, &request->after);
                codec_u64(codec, &request->after_token);
                code_limit(codec, request);
                code_exact(codec, request);
                return;
        case WIRE_JOBS:
                codec_u64(codec, &request->min_index);
                codec_bool(codec, &request->consistent);
                codec_lock_name(codec, true, &request->name);
                codec_lock_name(codec, true, &request->after);
                return;
        case WIRE_HISTORY:
                codec_lock_name(codec, true, &request->name);
                codec_u64(codec, &request->after_index);
                code_limit(codec, request);
                code_exact(codec, request);
                return;
        case WIRE_WATCH:
                codec_lock_name(codec, true, &request->name);
                codec_bool(codec, &request->exact);
                codec_u64(codec, &request->after_index);
                code_limit(codec, request);
                codec_check(codec, !request->exact || request->name.size > 0);
                return;
        case WIRE_TRANSFER:
        case WIRE_REMOVE:
        case WIRE_CANCEL_INVITE:
                wire_code_node_name(codec, false, request->node);
                return;
        case WIRE_EVICT:
                codec_principal(codec, &request->user);
                codec_holder(codec, &request->holder);
                codec_check(codec, request->holder.size > 0);
                return;
        case WIRE_RESET_PERIOD:
                codec_lock_name(codec, false, &request->name);
                codec_u64(codec, &request->token);
                codec_holder(codec, &request->holder);
                codec_check(codec, request->token != 0);
                return;
        case WIRE_RULES:
        case WIRE_TEST_RULE:
                codec_u64(codec, &request->min_index);
                codec_bool(codec, &request->consistent);
                codec_lock_name(codec, request->type == WIRE_RULES, &request->name);
                return;
        case WIRE_SET_RULE:
        case WIRE_PREVIEW:
                code_rule(codec, request);
                return;
        case WIRE_INVITE:
                code_invite(codec, request);
                return;
        case WIRE_STATUS:
        case WIRE_MEMBERS:
        case WIRE_LINKS:
        case WIRE_INVITES:
        case WIRE_METRICS:
                return;
        case WIRE_BACKUP:
                codec_u64(codec, &request->min_index);
                codec_u64(codec, &request->backup);
                codec_u64(codec, &request->offset);
                codec_check(codec, request->backup != 0 || request->offset == 0);
                return;
        default:
                assert(codec.in);
                codec_check(codec, false);   /* not a request */
        }
}

void wire_write_request(struct bytes *out, const struct wire_request *request)
{
        size_t frame = wire_frame_begin(out, request->type, request->tag);

        assert(request->deadline_ms <= LIMIT_DEADLINE_MS);
        code_request((struct codec){ .out = out }, (struct wire_request *)request);
        wire_frame_end(out, frame, LIMIT_CLIENT_REQUEST_BYTES);
}

bool wire_read_request(const struct wire_frame *frame, struct wire_request *ret_request)
{
        struct bytes_reader reader = bytes_reader_of(frame->body, frame->body_size);

        *ret_request = (struct wire_request){ .type = frame->type, .tag = frame->tag };
        code_request((struct codec){ .in = &reader }, ret_request);
        return bytes_reader_finished(&reader);
}

/* request.c - the frames that clients send. request_table.c has the bodies of requests. */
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

void wire_request_who(const struct wire_request *request, char ret_who[LIMIT_RULE_BYTES + 1])
{
        if (request->who_size > 0)
                memcpy(ret_who, request->who, request->who_size);
        ret_who[request->who_size] = 0;
}

void wire_write_request(struct bytes *out, const struct wire_request *request)
{
        size_t frame = wire_frame_begin(out, request->type, request->tag);

        assert(request->deadline_ms <= LIMIT_DEADLINE_MS);
        wire_code_request((struct codec){ .out = out }, (struct wire_request *)request);
        wire_frame_end(out, frame, LIMIT_CLIENT_REQUEST_BYTES);
}

bool wire_read_request(const struct wire_frame *frame, struct wire_request *ret_request)
{
        struct bytes_reader reader = bytes_reader_of(frame->body, frame->body_size);

        *ret_request = (struct wire_request){ .type = frame->type, .tag = frame->tag };
        wire_code_request((struct codec){ .in = &reader }, ret_request);
        return bytes_reader_finished(&reader);
}

/* codec.c - pairs the writer of each type of field with its reader. */
#include "base/codec.h"

#include <assert.h>
#include <string.h>

void codec_bool(struct codec codec, bool *field)
{
        uint8_t value = codec.out && *field;

        codec_u8(codec, &value);
        codec_check(codec, value <= 1);
        if (codec.in)
                *field = value;
}

static void write_flags(struct bytes *out, size_t count, bool *const fields[])
{
        unsigned bits = 0;

        for (size_t i = 0; i < count; i++)
                if (fields[i] && *fields[i])
                        bits |= 1u << i;
        bytes_put_u8(out, (uint8_t)bits);
}

static void read_flags(struct bytes_reader *in, size_t count, bool *const fields[])
{
        const unsigned bits = bytes_get_u8(in);
        unsigned known_bits = 0;

        for (size_t i = 0; i < count; i++) {
                if (!fields[i])
                        continue;
                *fields[i] = (bits & (1u << i)) != 0;
                known_bits |= 1u << i;
        }
        if ((bits & ~known_bits) != 0)
                in->bad = true;
}

void codec_flags(struct codec codec, size_t count, bool *const fields[])
{
        if (codec.out)
                write_flags(codec.out, count, fields);
        else
                read_flags(codec.in, count, fields);
}

/* A zero byte inside a text would end the string early. */
static void refuse_zero_bytes(struct codec codec, const char *text, size_t size)
{
        codec_check(codec, memchr(text, 0, size) == NULL);
}

void codec_text8(struct codec codec, char *field, size_t capacity)
{
        if (codec.out)
                bytes_put_text8(codec.out, field, strnlen(field, capacity - 1));
        else
                refuse_zero_bytes(codec, field, bytes_get_text8(codec.in, field, capacity));
}

void codec_text16(struct codec codec, char *field, size_t capacity)
{
        if (codec.out)
                bytes_put_text16(codec.out, field, strnlen(field, capacity - 1));
        else
                refuse_zero_bytes(codec, field, bytes_get_text16(codec.in, field, capacity));
}

void codec_blob(struct codec codec, size_t size_max, const uint8_t **data, size_t *size)
{
        if (codec.out) {
                assert(*size <= size_max);
                bytes_put_blob(codec.out, *data, *size);
        } else {
                *data = bytes_get_blob(codec.in, size_max, size);
        }
}

void codec_bytes(struct codec codec, uint8_t *field, size_t size)
{
        if (codec.out) {
                bytes_put(codec.out, field, size);
                return;
        }
        const uint8_t *place = bytes_get(codec.in, size);
        if (place)
                memcpy(field, place, size);
}

void codec_id128(struct codec codec, struct id128 *field)
{
        codec_bytes(codec, field->bytes, sizeof(field->bytes));
}

void codec_lock_name(struct codec codec, bool may_be_empty, struct lock_name *field)
{
        if (codec.out)
                lock_name_put(codec.out, field);
        else
                lock_name_get(codec.in, may_be_empty, field);
}

void codec_client_id(struct codec codec, bool may_be_empty, struct client_id *field)
{
        if (codec.out)
                client_id_put(codec.out, field);
        else
                client_id_get(codec.in, may_be_empty, field);
}

void codec_principal(struct codec codec, struct principal *field)
{
        if (codec.out)
                principal_put(codec.out, field);
        else
                principal_get(codec.in, /* may_be_empty= */ false, field);
}

void codec_holder_with_state(struct codec codec, struct holder_view *field)
{
        if (codec.out)
                holder_view_put(codec.out, *field);
        else
                holder_view_get(codec.in, field);
}

void codec_holder(struct codec codec, struct holder_view *field)
{
        codec_holder_with_state(codec, field);
        if (codec.in)
                codec_check(codec, !holder_view_has_state(*field));
}

void codec_names(struct codec codec, const struct lock_name *first, struct names_view *field)
{
        if (codec.out)
                names_view_put(codec.out, *field);
        else
                names_view_get(codec.in, first, field);
}

/* codec.h - fields and their bytes, in both directions.
 *
 * A format is written down once, as a function that names its fields in order:
 *
 *     codec_u32(codec, &lease->ttl_ms);
 *     codec_bool(codec, &lease->is_fixed);
 *
 * If codec.out is set, these calls append the fields, and change none. If codec.in is set, they read the fields.
 * Malformed input sets codec.in->bad. Reading on is safe, so the caller checks that flag only once, at the end. */
#pragma once

#include "base/holder.h"
#include "base/id128.h"
#include "base/name.h"

/* Either out or in; the other one is NULL. */
struct codec {
        struct bytes *out;
        struct bytes_reader *in;
};

#define CODEC_OF_NUMBER(name, type)                                      \
        static inline void codec_##name(struct codec codec, type *field) \
        {                                                                \
                if (codec.out)                                           \
                        bytes_put_##name(codec.out, *field);             \
                else                                                     \
                        *field = bytes_get_##name(codec.in);             \
        }

/* codec_u8 to codec_u64: inline, because most fields are numbers. */
CODEC_OF_NUMBER(u8, uint8_t)
CODEC_OF_NUMBER(u16, uint16_t)
CODEC_OF_NUMBER(u32, uint32_t)
CODEC_OF_NUMBER(u64, uint64_t)

/* If is_sound is false, the message that is being read is malformed. */
static inline void codec_check(struct codec codec, bool is_sound)
{
        if (codec.in && !is_sound)
                codec.in->bad = true;
}

/* One byte, 0 or 1. */
void codec_bool(struct codec codec, bool *field);
/* One byte, from first to last. field is an enum, and not its address. */
#define codec_enum(codec, first, last, field)                                                  \
        do {                                                                                   \
                uint8_t number_ = (codec).out ? (uint8_t)(field) : 0;                          \
                codec_u8(codec, &number_);                                                     \
                codec_check(codec, number_ >= (uint8_t)(first) && number_ <= (uint8_t)(last)); \
                if ((codec).in)                                                                \
                        (field) = (typeof(field))number_;                                      \
        } while (0)
/* Codes up to eight flags as one byte. fields[0] is the lowest bit. A bit whose field is NULL or missing must be 0. */
void codec_flags(struct codec codec, size_t count, bool *const fields[]);
/* These code a string as its length, in 8 or 16 bits, and its bytes. capacity is the size of the field. */
void codec_text8(struct codec codec, char *field, size_t capacity);
void codec_text16(struct codec codec, char *field, size_t capacity);
/* Exactly size bytes, without a length before them. */
void codec_bytes(struct codec codec, uint8_t *field, size_t size);
void codec_id128(struct codec codec, struct id128 *field);
void codec_lock_name(struct codec codec, bool may_be_empty, struct lock_name *field);
void codec_client_id(struct codec codec, bool may_be_empty, struct client_id *field);
void codec_principal(struct codec codec, struct principal *field);

/* The functions below copy nothing when they read: the field then points into the input. */

void codec_blob(struct codec codec, size_t size_max, const uint8_t **data, size_t *size);
/* A "holder" describes a client's process. Its "state" is a text about its progress, which it may have only while it
 * holds a lock or waits for one. So codec_holder() refuses to read a state. */
void codec_holder(struct codec codec, struct holder_view *field);
void codec_holder_with_state(struct codec codec, struct holder_view *field);
/* The names must be sorted, and greater than first. */
void codec_names(struct codec codec, const struct lock_name *first, struct names_view *field);

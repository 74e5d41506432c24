/* codec.h - fields and their bytes, in both directions.
 *
 * A format is written down once: as a function that names its fields in order.
 * With out it appends them, and changes none. With in it reads them, and makes
 * the reader bad where a field is not well formed. */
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
/* Bits of one byte, the first field the lowest. NULL: that bit is 0. */
void codec_flags(struct codec codec, size_t count, bool *const fields[]);
/* Zero-terminated, of less than capacity bytes, with the size before it in one byte or two. */
void codec_text8(struct codec codec, char *field, size_t capacity);
void codec_text16(struct codec codec, char *field, size_t capacity);
/* Exactly size bytes, without a length before them. */
void codec_bytes(struct codec codec, uint8_t *field, size_t size);
void codec_id128(struct codec codec, struct id128 *field);
void codec_lock_name(struct codec codec, bool may_be_empty, struct lock_name *field);
void codec_client_id(struct codec codec, bool may_be_empty, struct client_id *field);
void codec_principal(struct codec codec, struct principal *field);
/* These are read in place: they point into the input. */
void codec_blob(struct codec codec, size_t size_max, const uint8_t **data, size_t *size);
/* Only a hold or a waiter has a state. Everywhere else, a holder with one is malformed. */
void codec_holder(struct codec codec, struct holder_view *field);
void codec_holder_with_state(struct codec codec, struct holder_view *field);
/* The names must be sorted, and greater than first. */
void codec_names(struct codec codec, const struct lock_name *first, struct names_view *field);

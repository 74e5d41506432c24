#include "base/fields.h"

void lock_fields_code(struct codec codec, struct lock_fields *fields)
{
        codec_u64(codec, &fields->session);
        codec_u32(codec, &fields->ttl_ms);
        codec_u32(codec, &fields->delay_ms);
        codec_u64(codec, &fields->period_ms);
        codec_u16(codec, &fields->slots);
        codec_names(codec, &fields->name, &fields->further);
}

void lock_fields_code_begin(struct codec codec, struct lock_fields *fields)
{
        codec_u64(codec, &fields->period_ms);
        codec_u16(codec, &fields->run);
        codec_check(codec, limit_period_is_valid(fields->period_ms));
}

void lock_fields_code_end(struct codec codec, struct lock_fields *fields)
{
        if (codec.out ? fields->run == 0 : codec.in->left == 0)
                return;
        codec_u16(codec, &fields->run);
        codec_check(codec, fields->run != 0);
}

bool lock_fields_agree(const struct lock_fields *fields)
{
        /* Nobody who died stands in a queue. */
        if (fields->wait && fields->ttl_ms == 0 && fields->session == 0)
                return false;
        if (fields->further.count > 0 && (fields->slots != 0 || fields->period_ms != 0))
                return false;
        return limit_slots_is_valid(fields->slots) &&
               (fields->ttl_ms == 0 || (fields->session == 0 && limit_ttl_is_valid(fields->ttl_ms))) &&
               limit_delay_is_valid(fields->ttl_ms, fields->delay_ms) &&
               (fields->period_ms == 0 || limit_period_is_valid(fields->period_ms & ~PERIOD_AT_BEGIN));
}

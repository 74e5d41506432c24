/* fields.c - encodes, decodes and validates the fields of a request about a lock. */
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
        /* The field is optional. A writer leaves it out if it is 0, and a reader then finds no bytes left. */
        if (codec.out ? fields->run == 0 : codec.in->left == 0)
                return;
        codec_u16(codec, &fields->run);
        codec_check(codec, fields->run != 0);
}

bool lock_fields_due_is_valid(const struct lock_fields *fields)
{
        const struct lock_due *due = &fields->due;
        const struct due_start *start = &due->start;
        struct holder holder;

        if (due->kind < LOCK_DUE_RUN || due->kind > LOCK_DUE_SET_COMMAND || !limit_period_is_valid(due->grace_ms))
                return false;
        /* A run needs a token, and no other kind has one. */
        if ((due->kind == LOCK_DUE_RUN) != (fields->token != 0))
                return false;
        /* The note of the holder carries the schedule. */
        if (!holder_get(fields->holder, &holder) || !*holder.note)
                return false;
        return start->before_wall_ms < start->due_wall_ms && start->due_wall_ms <= start->now_wall_ms &&
               start->now_wall_ms <= start->next_wall_ms && start->next_wall_ms < LIMIT_DUE_WALL_MS;
}

void lock_fields_code_zone(struct codec codec, struct due_zone *zone)
{
        codec_u16(codec, (uint16_t *)&zone->january_min);
        codec_u16(codec, (uint16_t *)&zone->july_min);
}

void lock_fields_code_due(struct codec codec, struct lock_fields *fields)
{
        struct lock_due *due = &fields->due;

        codec_enum(codec, LOCK_DUE_RUN, LOCK_DUE_SET_COMMAND, due->kind);
        codec_u64(codec, &due->start.before_wall_ms);
        codec_u64(codec, &due->start.due_wall_ms);
        codec_u64(codec, &due->start.now_wall_ms);
        codec_u64(codec, &due->start.next_wall_ms);
        codec_bool(codec, &due->start.until_success);
        codec_u64(codec, &due->grace_ms);
        codec_u32(codec, &due->missed);
        codec_u32(codec, &due->uid);
        if (lock_due_sets_host(due->kind)) {
                lock_fields_code_zone(codec, &due->zone);
                codec_bool(codec, &due->has_timer);
        }
        if (due->kind == LOCK_DUE_SET_COMMAND)
                codec_u32(codec, &due->command_hash);
        if (due->kind == LOCK_DUE_FORGET_HOST || due->kind == LOCK_DUE_RESUME)
                codec_u64(codec, &due->id);
        codec_check(codec, lock_fields_due_is_valid(fields));
}

void lock_fields_code_extend(struct codec codec, struct lock_fields *fields)
{
        codec_u32(codec, &fields->ttl_ms);
        codec_bool(codec, &fields->only_longer);
        codec_check(codec, limit_fixed_is_valid(fields->ttl_ms));
        if (codec.in)
                fields->fixed = true;
}

bool lock_fields_agree(const struct lock_fields *fields)
{
        if (fields->fixed)
                return limit_fixed_is_valid(fields->ttl_ms) && !fields->wait && fields->session == 0 &&
                       fields->delay_ms == 0 && fields->period_ms == 0 && fields->slots == 0;
        /* A waiter needs a session or a ttl, so that a dead client leaves the queue. */
        if (fields->wait && fields->ttl_ms == 0 && fields->session == 0)
                return false;
        if (fields->further.count > 0 && (fields->slots != 0 || fields->period_ms != 0))
                return false;
        if (fields->ttl_ms != 0 && (fields->session != 0 || !limit_ttl_is_valid(fields->ttl_ms)))
                return false;
        return limit_slots_is_valid(fields->slots) && limit_delay_is_valid(fields->ttl_ms, fields->delay_ms) &&
               (fields->period_ms == 0 || limit_period_is_valid(fields->period_ms & ~PERIOD_AT_BEGIN));
}

/* fields.c - encodes, decodes and validates the fields of a request about a lock. */
#include "base/fields.h"

/* --- PREEMPT --- */

void lock_fields_code(struct codec codec, struct lock_fields *fields)
{
        codec_u64(codec, &fields->session);
        codec_u32(codec, &fields->ttl_ms);
        codec_u32(codec, &fields->delay_ms);
        codec_u64(codec, &fields->period_ms);
        codec_u16(codec, &fields->slots);
        codec_names(codec, &fields->name, &fields->further);
}

/* A lease with a fixed end is exclusive, and is granted at once or not at all. It has no session, lock-delay or
 * period. */
static bool is_valid_fixed_lease(const struct lock_fields *fields)
{
        const bool has_other_option = fields->wait || fields->session != 0 || fields->delay_ms != 0 ||
                                      fields->period_ms != 0 || fields->slots != 0;

        return limit_fixed_is_valid(fields->ttl_ms) && !has_other_option;
}

static bool may_combine_options(const struct lock_fields *fields)
{
        const bool opens_lease = fields->ttl_ms != 0;
        const bool uses_session = fields->session != 0;

        /* A lease has a session of its own. */
        if (opens_lease && uses_session)
                return false;
        /* A waiter needs one of the two, so that a dead client leaves the queue. */
        if (fields->wait && !opens_lease && !uses_session)
                return false;
        /* Several locks in one request are exclusive, and have no period. */
        if (fields->further.count > 0)
                return fields->slots == 0 && fields->period_ms == 0;
        return true;
}

static bool are_options_within_limits(const struct lock_fields *fields)
{
        if (fields->ttl_ms != 0 && !limit_ttl_is_valid(fields->ttl_ms))
                return false;
        if (fields->period_ms != 0 && !limit_period_is_valid(fields->period_ms & ~PERIOD_AT_BEGIN))
                return false;
        return limit_slots_is_valid(fields->slots) && limit_delay_is_valid(fields->ttl_ms, fields->delay_ms);
}

bool lock_fields_agree(const struct lock_fields *fields)
{
        if (fields->fixed)
                return is_valid_fixed_lease(fields);
        return may_combine_options(fields) && are_options_within_limits(fields);
}

/* --- EXTEND, BEGIN and RELEASE --- */

void lock_fields_code_extend(struct codec codec, struct lock_fields *fields)
{
        codec_u32(codec, &fields->ttl_ms);
        codec_bool(codec, &fields->only_longer);
        codec_check(codec, limit_fixed_is_valid(fields->ttl_ms));
        /* Only a fixed lease can be extended, so the flag needs no byte. */
        if (codec.in)
                fields->fixed = true;
}

void lock_fields_code_begin(struct codec codec, struct lock_fields *fields)
{
        codec_u64(codec, &fields->period_ms);
        codec_u16(codec, &fields->run);
        codec_check(codec, limit_period_is_valid(fields->period_ms));
}

void lock_fields_code_end(struct codec codec, struct lock_fields *fields)
{
        /* Without a result, a writer leaves the field out, and a reader finds no bytes left. */
        if (codec.out && fields->run == 0)
                return;
        if (codec.in && codec.in->left == 0)
                return;
        codec_u16(codec, &fields->run);
        codec_check(codec, fields->run != 0);
}

/* --- DUE --- */

/* For example, an hourly job that starts at 10:05 sends before = 09:00, due = 10:00, now = 10:05 and next = 11:00. */
static bool are_times_in_order(const struct due_start *start)
{
        return start->before_wall_ms < start->due_wall_ms && start->due_wall_ms <= start->now_wall_ms &&
               start->now_wall_ms <= start->next_wall_ms && start->next_wall_ms < LIMIT_DUE_WALL_MS;
}

static bool has_schedule(const struct lock_fields *fields)
{
        struct holder holder;

        return holder_get(fields->holder, &holder) && holder.note[0] != '\0';
}

bool lock_fields_due_is_valid(const struct lock_fields *fields)
{
        const struct lock_due *due = &fields->due;
        const bool needs_token = due->kind == LOCK_DUE_RUN; /* only a run needs the job's lock */
        const bool has_token = fields->token != 0;

        if (due->kind < LOCK_DUE_RUN || due->kind > LOCK_DUE_DELETE)
                return false;
        if (due->kind == LOCK_DUE_DEPLOY && due->command_hash == 0)
                return false;
        /* Only a pause has a state, which is its reason (LEVEL_PAUSER). */
        if (due->kind != LOCK_DUE_PAUSE && holder_view_has_state(fields->holder))
                return false;
        if (has_token != needs_token)
                return false;
        return limit_period_is_valid(due->grace_ms) && has_schedule(fields) && are_times_in_order(&due->start);
}

void lock_fields_code_zone(struct codec codec, struct due_zone *zone)
{
        codec_u16(codec, (uint16_t *)&zone->january_min);
        codec_u16(codec, (uint16_t *)&zone->july_min);
}

static void code_fields_of_kind(struct codec codec, struct lock_due *due)
{
        switch (due->kind) {
        case LOCK_DUE_SET_HOST:
                lock_fields_code_zone(codec, &due->zone);
                codec_bool(codec, &due->has_timer);
                break;
        case LOCK_DUE_SET_COMMAND:
                lock_fields_code_zone(codec, &due->zone);
                codec_bool(codec, &due->has_timer);
                codec_u32(codec, &due->command_hash);
                break;
        case LOCK_DUE_FORGET_HOST:
        case LOCK_DUE_RESUME:
                codec_u64(codec, &due->id);
                break;
        case LOCK_DUE_DEPLOY:
                codec_u64(codec, &due->table_token);
                codec_u32(codec, &due->command_hash);
                codec_u64(codec, &due->id);
                break;
        case LOCK_DUE_DELETE:
                codec_u64(codec, &due->table_token);
                break;
        case LOCK_DUE_RUN:
        case LOCK_DUE_ADD:
        case LOCK_DUE_REVIVE:
        case LOCK_DUE_PAUSE:
                break;
        }
}

void lock_fields_code_due(struct codec codec, struct lock_fields *fields)
{
        struct lock_due *due = &fields->due;

        codec_enum(codec, LOCK_DUE_RUN, LOCK_DUE_DELETE, due->kind);
        codec_u64(codec, &due->start.before_wall_ms);
        codec_u64(codec, &due->start.due_wall_ms);
        codec_u64(codec, &due->start.now_wall_ms);
        codec_u64(codec, &due->start.next_wall_ms);
        codec_bool(codec, &due->start.until_success);
        codec_u64(codec, &due->grace_ms);
        codec_u32(codec, &due->missed);
        codec_u32(codec, &due->uid);
        code_fields_of_kind(codec, due);
        codec_check(codec, lock_fields_due_is_valid(fields));
}

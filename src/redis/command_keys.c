/* command_keys.c - the commands that read and write keys. They only work on copies of the keys, and request.c then
 * changes the locks to match. Their replies and errors are those of Redis 7.0. DELEX follows Redis 8, and DELIFEQ and
 * SET IFEQ follow Valkey 9. */
#include <string.h>

#include "base/os/clock.h"
#include "redis/command.h"

static struct key *get_key(const struct call *call, size_t word)
{
        return keys_find(call->keys, call->words->at[word]);
}

/* --- reads --- */

void command_get(struct call *call)
{
        for (size_t i = 1; i < call->words->count; i++) {
                const struct key *key = get_key(call, i);

                if (key->exists)
                        reply_string(call->reply, key->value.data, key->value.size);
                else
                        reply_nil(call->reply);
        }
}

void command_mget(struct call *call)
{
        reply_array(call->reply, call->words->count - 1);
        command_get(call);
}

void command_exists(struct call *call)
{
        int64_t count = 0;

        for (size_t i = 1; i < call->words->count; i++)
                count += get_key(call, i)->exists;
        reply_integer(call->reply, count);
}

/* A negative place counts from the end. */
static int64_t find_place(int64_t place, int64_t size)
{
        return place < 0 ? MAX(place + size, INT64_C(0)) : place;
}

void command_getrange(struct call *call)
{
        const struct key *key = get_key(call, 1);
        const int64_t size = key->exists ? (int64_t)key->value.size : 0;
        int64_t first, last;

        if (!word_to_integer(call->words->at[2], &first) || !word_to_integer(call->words->at[3], &last)) {
                reply_fail(call->reply, ERROR_INTEGER);
                return;
        }
        const bool is_reversed = last < first && first < 0;
        first = find_place(first, size);
        last = MIN(find_place(last, size), size - 1);
        if (is_reversed || first > last)
                reply_string(call->reply, "", 0);
        else
                reply_string(call->reply, key->value.data + first, (size_t)(last - first + 1));
}

void command_ttl(struct call *call)
{
        struct key *key = get_key(call, 1);
        const int64_t unit_ms = call->command->unit_ms;

        key->is_time_read = true;
        if (!key->exists)
                reply_integer(call->reply, -2);
        else if (key->left_ms == KEY_NEVER)
                reply_integer(call->reply, -1);
        else
                reply_integer(call->reply, (key->left_ms + unit_ms / 2) / unit_ms);
}

/* --- writes --- */

/* Parses the word at this position as a time to live. A time of 0 or less is an error, unless may_be_over is set. It
 * then becomes 0, which deletes the key. */
static bool read_time(struct call *call, size_t word, int64_t unit_ms, bool may_be_over, int64_t *ret_ms)
{
        int64_t units, ms;

        if (!word_to_integer(call->words->at[word], &units))
                return reply_fail(call->reply, ERROR_INTEGER);
        if (__builtin_mul_overflow(units, unit_ms, &ms) || ms > INT64_MAX - (int64_t)clock_wall_ms() ||
            (ms <= 0 && !may_be_over))
                return reply_fail(call->reply, "ERR invalid expire time in '%s' command", call->command->name);
        *ret_ms = ms > (int64_t)DLOCK_FIXED_MAX ? KEY_NEVER : MAX(ms, INT64_C(0));
        return true;
}

static void set_time(struct key *key, int64_t left_ms)
{
        key->exists = left_ms != 0;
        key->left_ms = left_ms;
        key->is_time_set = true;
}

static bool set_value(struct call *call, struct key *key, size_t word, int64_t left_ms)
{
        if (!key_value_set(&key->value, call->words->at[word]))
                return reply_fail(call->reply,
                                  "ERR the value of a lock has at most %d bytes, and an escaped byte counts as three",
                                  DLOCK_NOTE_MAX);
        set_time(key, left_ms);
        return true;
}

static bool has_value(const struct key *key, struct word value)
{
        return key->exists && key->value.size == value.size && memcmp(key->value.data, value.data, value.size) == 0;
}

/* SET KEY VALUE [NX | XX | IFEQ EXPECTED] [EX SECONDS | PX MILLISECONDS] */
void command_set(struct call *call)
{
        const struct words *words = call->words;
        struct key *key = get_key(call, 1);
        enum { ALWAYS, IF_FREE, IF_HELD, IF_EQUAL } condition = ALWAYS;
        int64_t left_ms = KEY_NEVER, unit_ms = 0;
        size_t time_at = 0, expected_at = 0;

        for (size_t i = 3; i < words->count; i++) {
                const bool has_operand = i + 1 < words->count;

                if (word_is(words->at[i], "nx") && (condition == ALWAYS || condition == IF_FREE)) {
                        condition = IF_FREE;
                } else if (word_is(words->at[i], "xx") && (condition == ALWAYS || condition == IF_HELD)) {
                        condition = IF_HELD;
                } else if (word_is(words->at[i], "ifeq") && condition == ALWAYS && has_operand) {
                        condition = IF_EQUAL;
                        expected_at = ++i;
                } else if (word_is(words->at[i], "ex") && unit_ms != 1 && has_operand) {
                        unit_ms = 1000;
                        time_at = ++i;
                } else if (word_is(words->at[i], "px") && unit_ms != 1000 && has_operand) {
                        unit_ms = 1;
                        time_at = ++i;
                } else {
                        reply_fail(call->reply, ERROR_SYNTAX);
                        return;
                }
        }
        if (time_at != 0 && !read_time(call, time_at, unit_ms, false, &left_ms))
                return;
        if ((condition == IF_FREE && key->exists) || (condition == IF_HELD && !key->exists) ||
            (condition == IF_EQUAL && !has_value(key, words->at[expected_at])))
                reply_nil(call->reply);
        else if (set_value(call, key, 2, left_ms))
                reply_ok(call->reply);
}

void command_setex(struct call *call)
{
        int64_t left_ms = 0;

        if (read_time(call, 2, call->command->unit_ms, false, &left_ms) &&
            set_value(call, get_key(call, 1), 3, left_ms))
                reply_ok(call->reply);
}

static bool set_all(struct call *call)
{
        for (size_t i = 1; i < call->words->count; i += 2)
                if (!set_value(call, get_key(call, i), i + 1, KEY_NEVER))
                        return false;
        return true;
}

void command_mset(struct call *call)
{
        if (set_all(call))
                reply_ok(call->reply);
}

void command_msetnx(struct call *call)
{
        bool are_free = true;

        for (size_t i = 1; i < call->words->count; i += 2)
                are_free = are_free && !get_key(call, i)->exists;
        if (!are_free || set_all(call))
                reply_integer(call->reply, are_free);
}

void command_expire(struct call *call)
{
        struct key *key = get_key(call, 1);
        int64_t left_ms = 0;

        if (call->words->count > 3) {
                reply_fail(call->reply, ERROR_SYNTAX);
        } else if (read_time(call, 2, call->command->unit_ms, true, &left_ms)) {
                reply_integer(call->reply, key->exists);
                if (key->exists)
                        set_time(key, left_ms);
        }
}

void command_persist(struct call *call)
{
        struct key *key = get_key(call, 1);
        bool expires = key->exists && key->left_ms != KEY_NEVER;

        reply_integer(call->reply, expires);
        if (expires)
                set_time(key, KEY_NEVER);
}

void command_del(struct call *call)
{
        int64_t count = 0;

        for (size_t i = 1; i < call->words->count; i++) {
                struct key *key = get_key(call, i);

                count += key->exists;
                key->exists = false;
        }
        reply_integer(call->reply, count);
}

/* DELEX KEY, DELEX KEY CONDITION VALUE, and DELIFEQ KEY VALUE. Redis reads the condition only if the key exists. */
void command_delex(struct call *call)
{
        const struct word *words = call->words->at;
        const size_t count = call->words->count;
        struct key *key = get_key(call, 1);
        const bool deletes = count == 2 ? key->exists : has_value(key, words[count - 1]);

        if (count < 4 || !key->exists || word_is(words[2], "ifeq")) {
                reply_integer(call->reply, deletes);
                key->exists = key->exists && !deletes;
        } else if (word_is(words[2], "ifne") || word_is(words[2], "ifdeq") || word_is(words[2], "ifdne")) {
                reply_fail(call->reply, ERROR_SYNTAX);
        } else {
                reply_fail(call->reply, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
        }
}

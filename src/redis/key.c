/* key.c - maps Redis keys to locks. A key exists while its lock is held. Its value is the note of the hold, and its
 * time to live is that of a fixed lease. Bytes that a name or note may not contain are written as "%XX".
 *
 * For example, the key "50%" of database 0 is the lock KEY_PREFIX "0/50%25". */
#include "redis/key.h"

#include <sha2.h>
#include <string.h>

#include "base/name.h"
#include "base/sanitize.h"

/* A key that is too long for a lock name is cut, and gets this mark and its SHA-256. No other name contains the mark,
 * because a key's own '%' becomes "%25". */
#define CUT_MARK "%-"

/* The length of "%XX". */
#define ESCAPE_BYTES 3

/* --- escapes --- */

/* Returns the length of the first UTF-8 character, or 0 if the first byte must be escaped. */
static size_t measure_plain_character(const char *data, size_t size)
{
        uint32_t code;
        const size_t length = sanitize_decode(data, size, &code);

        if (length == 0 || code == '%' || !name_is_clean_utf8(data, length))
                return 0;
        return length;
}

/* Writes the escaped word as a string of at most "size" bytes. If it does not fit, this stops after a whole character,
 * and returns false. */
static bool escape(struct word word, char *text, size_t size)
{
        size_t taken = 0;
        size_t written = 0;

        text[0] = '\0';
        while (taken < word.size) {
                const char *next = word.data + taken;
                const size_t plain_length = measure_plain_character(next, word.size - taken);
                const size_t needed = plain_length > 0 ? plain_length : ESCAPE_BYTES;

                if (written + needed >= size)
                        return false;

                if (plain_length > 0) {
                        memcpy(text + written, next, plain_length);
                        taken += plain_length;
                } else {
                        (void)snprintf(text + written, size - written, "%%%02X", (uint8_t)next[0]);
                        taken++;
                }
                written += needed;
                text[written] = '\0';
        }
        return true;
}

static bool begins_with_escape(const char *text)
{
        return text[0] == '%' && strspn(text + 1, "0123456789ABCDEF") >= 2;
}

/* If the lock was acquired with dlockctl, its note may have a '%' that begins no escape. That '%' is kept. */
static void unescape_note(const char *note, struct key_value *value)
{
        value->size = 0;
        while (note[0] != '\0' && value->size < sizeof(value->data)) {
                if (begins_with_escape(note)) {
                        const char digits[] = { note[1], note[2], '\0' };

                        value->data[value->size] = (char)strtoul(digits, NULL, 16);
                        note += ESCAPE_BYTES;
                } else {
                        value->data[value->size] = note[0];
                        note++;
                }
                value->size++;
        }
}

/* --- the keys of a command --- */

static void make_lock_name(unsigned database, struct word name, char lock[DLOCK_NAME_MAX + 1])
{
        const size_t prefix = (size_t)snprintf(lock, DLOCK_NAME_MAX + 1, KEY_PREFIX "%u/", database);
        const size_t room = DLOCK_NAME_MAX + 1 - prefix;

        if (escape(name, lock + prefix, room))
                return;

        const size_t hash_digits = 2 * (size_t)SHA256_DIGEST_LENGTH;
        (void)escape(name, lock + prefix, room - strlen(CUT_MARK) - hash_digits);
        char *hash_text = stpcpy(lock + strlen(lock), CUT_MARK);
        (void)SHA256Data((const uint8_t *)name.data, name.size, hash_text);
}

struct key *keys_find(struct keys *keys, struct word name)
{
        for (size_t i = 0; i < keys->count; i++)
                if (keys->at[i].name.size == name.size && memcmp(keys->at[i].name.data, name.data, name.size) == 0)
                        return &keys->at[i];
        return NULL;
}

const struct key *keys_find_lock(const struct keys *keys, const char *lock)
{
        for (size_t i = 0; i < keys->count; i++)
                if (strcmp(keys->at[i].lock, lock) == 0)
                        return &keys->at[i];
        return NULL;
}

bool keys_add(struct keys *keys, unsigned database, struct word name)
{
        if (keys_find(keys, name))
                return true;
        if (keys->count == DLOCK_LOCKS_MAX)
                return false;

        struct key *key = &keys->at[keys->count];
        *key = (struct key){ .name = name };
        make_lock_name(database, name, key->lock);
        keys->count++;
        return true;
}

/* --- values --- */

bool key_value_set(struct key_value *ret_value, struct word word)
{
        char note[DLOCK_NOTE_MAX + 1];

        if (!escape(word, note, sizeof(note)))
                return false;
        ret_value->size = word.size;
        memcpy(ret_value->data, word.data, word.size);
        return true;
}

bool key_value_equal(const struct key_value *a, const struct key_value *b)
{
        return a->size == b->size && memcmp(a->data, b->data, a->size) == 0;
}

const char *key_value_to_note(const struct key_value *value, char note[DLOCK_NOTE_MAX + 1])
{
        (void)escape((struct word){ value->data, value->size }, note, DLOCK_NOTE_MAX + 1);
        return note;
}

/* --- reads --- */

static int64_t find_left_ms(const struct dlock_row *row)
{
        /* A lease whose time is over is still held until its end is committed, so at least 1 ms is left. */
        if (row->expires_ms >= 0)
                return MAX(row->expires_ms, INT64_C(1));
        /* For a lease that its holder renews, only the leader knows the time left. So use its full length. */
        return row->ttl_ms > 0 ? (int64_t)row->ttl_ms : KEY_NEVER;
}

void key_load(struct key *key, const struct dlock_row *row)
{
        key->read.is_held = row != NULL;
        key->exists = key->read.is_held;
        key->is_time_set = false;
        key->is_time_read = false;
        if (!row)
                return;
        key->read.is_fixed = row->lease == DLOCK_LEASE_FIXED;
        key->read.is_broken = row->broken;
        key->read.token = row->token;
        unescape_note(row->note, &key->read.value);
        key->read.left_ms = find_left_ms(row);

        key->value = key->read.value;
        key->left_ms = key->read.left_ms;
}

void key_take_read(struct key *key, const struct key *other)
{
        key->has_valid_read = true;
        key->read_sequence = other->read_sequence;
        key->read = other->read;
        key->exists = key->read.is_held;
        key->value = key->read.value;
        key->left_ms = key->read.left_ms;
}

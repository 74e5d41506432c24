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

/* Writes the escaped word as a string of at most "size" bytes. If it does not fit, this stops after a whole character,
 * and returns false. */
static bool escape(struct word word, char *text, size_t size)
{
        *text = '\0';
        for (size_t used = 0; word.size > 0;) {
                uint32_t code;
                size_t length = sanitize_decode(word.data, word.size, &code);
                bool is_plain = length > 0 && code != '%' && name_is_clean_utf8(word.data, length);

                if (used + (is_plain ? length : 3) >= size)
                        return false;
                if (is_plain) {
                        memcpy(text + used, word.data, length);
                        used += length;
                        text[used] = '\0';
                } else {
                        length = 1;
                        used += (size_t)snprintf(text + used, size - used, "%%%02X", (uint8_t)*word.data);
                }
                word = (struct word){ word.data + length, word.size - length };
        }
        return true;
}

static void make_lock_name(unsigned database, struct word name, char lock[DLOCK_NAME_MAX + 1])
{
        const size_t prefix = (size_t)snprintf(lock, DLOCK_NAME_MAX + 1, KEY_PREFIX "%u/", database);
        const size_t room = DLOCK_NAME_MAX + 1 - prefix;

        if (escape(name, lock + prefix, room))
                return;
        (void)escape(name, lock + prefix, room - strlen(CUT_MARK) - 2 * SHA256_DIGEST_LENGTH);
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
        keys->at[keys->count] = (struct key){ .name = name };
        make_lock_name(database, name, keys->at[keys->count++].lock);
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

/* If the lock was acquired with dlockctl, its note may have a '%' that begins no escape. That '%' is kept. */
static void unescape_note(const char *note, struct key_value *value)
{
        for (value->size = 0; *note && value->size < sizeof(value->data); note++) {
                char byte = *note;

                if (byte == '%' && strspn(note + 1, "0123456789ABCDEF") >= 2) {
                        byte = (char)strtoul((char[]){ note[1], note[2], '\0' }, NULL, 16);
                        note += 2;
                }
                value->data[value->size++] = byte;
        }
}

static int64_t find_left_ms(const struct dlock_row *row)
{
        /* A lease whose time is over is still held until its end is committed, so at least 1 ms is left. */
        if (row->expires_ms >= 0)
                return MAX(row->expires_ms, INT64_C(1));
        /* For a lease in a session, only the leader knows how much time is left. So use its full length. */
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

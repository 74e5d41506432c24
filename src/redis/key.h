/* key.h - Redis keys as locks, and the copies of them on which a command runs. No I/O.
 *
 * The gateway first reads the lock of each key into key->read. The command changes only the copy in the other fields.
 * plan.h then turns the difference into requests to the cluster.
 *
 * A "hold" is one grant of a lock. Its "token" identifies it, and its "note" is a free text. A "fixed lease" is a hold
 * that ends at a set time. A struct word is a byte string from a command, without a final NUL. */
#pragma once

#include "dlock.h"
#include "format/rule.h"
#include "redis/resp.h"

/* All locks of keys begin so, and a rule with this name must exist. */
#define KEY_PREFIX RULE_REDIS
/* For left_ms: the key does not expire. */
#define KEY_NEVER (-1)

struct key_value {
        size_t size;
        char data[DLOCK_NOTE_MAX];
};

struct key {
        struct word name;
        char lock[DLOCK_NAME_MAX + 1];
        bool has_valid_read;    /* false: the lock was not read yet, or may have changed since */
        uint64_t read_sequence; /* when the read was sent, as a sequence number (reads.h) */
        struct {
                bool is_held;
                bool is_fixed; /* false: it was not acquired through a gateway, so no gateway changes it */
                bool is_broken;
                uint64_t token;
                int64_t left_ms;
                struct key_value value;
        } read;
        /* The copy, which commands change. */
        bool exists;
        struct key_value value;
        int64_t left_ms;
        bool is_time_set, is_time_read; /* the command has set left_ms, or has looked at it */
};

/* The keys that one command names, each once. */
struct keys {
        size_t count;
        struct key at[DLOCK_LOCKS_MAX];
};

/* Adds a free key, unless it is there. Returns false if there are too many. */
bool keys_add(struct keys *keys, unsigned database, struct word name);
/* Returns NULL if the key is not there. */
struct key *keys_find(struct keys *keys, struct word name);
/* The same by the name of its lock, which also has the database. */
const struct key *keys_find_lock(const struct keys *keys, const char *lock);
/* Sets the key to the hold that the cluster has reported. A row of NULL means that the lock is free. */
void key_load(struct key *key, const struct dlock_row *row);
/* Sets the key to what was read for another one with the same lock, without the changes of that copy. */
void key_take_read(struct key *key, const struct key *other);

/* Returns false if the value does not fit into a note. *ret_value is then untouched. */
bool key_value_set(struct key_value *ret_value, struct word word);
bool key_value_equal(const struct key_value *a, const struct key_value *b);
/* Returns note. */
const char *key_value_to_note(const struct key_value *value, char note[DLOCK_NOTE_MAX + 1]);

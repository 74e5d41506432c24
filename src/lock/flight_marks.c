/* flight_marks.c - keeps each mark in a hash table, to find it, and in a list by index, to drop it. */
#include "lock/flight_marks.h"

#include <string.h>

#include "base/cleanup.h"

/* Multiplicative hashing (Knuth, "The Art of Computer Programming", 6.4), word by word. */
static uint32_t hash_key(const struct flight_key *key)
{
        const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
        uint64_t hash = (key->number + key->subject + 1) * factor, word;

        for (size_t at = 0; at < key->size; at += sizeof(word)) {
                word = 0;
                memcpy(&word, (const uint8_t *)key->data + at, MIN(sizeof(word), key->size - at));
                hash = (hash ^ (hash >> 32) ^ word) * factor;
        }
        return (uint32_t)(hash >> 32);
}

static int compare_marks(const struct flight_mark *a, const struct flight_mark *b)
{
        if (a->hash != b->hash)
                return a->hash < b->hash ? -1 : 1;
        if (a->key.subject != b->key.subject)
                return a->key.subject < b->key.subject ? -1 : 1;
        if (a->key.number != b->key.number)
                return a->key.number < b->key.number ? -1 : 1;
        if (a->key.size != b->key.size)
                return a->key.size < b->key.size ? -1 : 1;
        return a->key.size == 0 ? 0 : memcmp(a->key.data, b->key.data, a->key.size);
}

RB_GENERATE_INTERNAL(flight_bucket, flight_mark, in_bucket, compare_marks, _unused_ static)

void flight_marks_init(struct flight_marks *marks)
{
        TAILQ_INIT(&marks->order);
}

void flight_marks_free_spares(struct flight_marks *marks)
{
        spares_clear(&marks->spares);
}

void *flight_marks_find(const struct flight_marks *marks, const struct flight_key *key)
{
        /* Each request looks up several marks. An initializer would also clear the fields that no lookup reads. */
        struct flight_mark probe;

        probe.key = *key;
        probe.hash = hash_key(key);
        return RB_FIND(flight_bucket, (struct flight_bucket *)&marks->buckets[probe.hash % FLIGHT_BUCKETS], &probe);
}

/* The copy of the key's bytes follows the caller's struct, in the same allocation. */
static struct flight_mark *make_mark(struct flight_marks *marks, const struct flight_key *key, size_t struct_size)
{
        struct flight_mark *mark = spares_take(&marks->spares, struct_size + key->size);
        uint8_t *copy = (uint8_t *)mark + struct_size;

        if (key->size > 0)
                memcpy(copy, key->data, key->size);
        mark->key = *key;
        mark->key.data = copy;
        mark->hash = hash_key(key);
        return mark;
}

void *flight_marks_add(struct flight_marks *marks, const struct flight_key *key, uint64_t index, size_t struct_size)
{
        /* Inserting at once saves a search if the key is new. */
        struct flight_mark *mark = make_mark(marks, key, struct_size);
        struct flight_mark *existing = RB_INSERT(flight_bucket, &marks->buckets[mark->hash % FLIGHT_BUCKETS], mark);

        if (existing) {
                TAILQ_REMOVE(&marks->order, existing, in_order);
                spares_put(&marks->spares, mark);
                mark = existing;
        }
        mark->index = index;
        TAILQ_INSERT_TAIL(&marks->order, mark, in_order);
        return mark;
}

struct flight_mark *flight_marks_first_applied(const struct flight_marks *marks, uint64_t applied)
{
        struct flight_mark *oldest = TAILQ_FIRST(&marks->order);

        if (!oldest || oldest->index > applied)
                return NULL;
        return oldest;
}

void flight_marks_drop(struct flight_marks *marks, struct flight_mark *mark)
{
        RB_REMOVE(flight_bucket, &marks->buckets[mark->hash % FLIGHT_BUCKETS], mark);
        TAILQ_REMOVE(&marks->order, mark, in_order);
        spares_put(&marks->spares, mark);
}

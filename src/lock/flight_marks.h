/* flight_marks.h - a set of keys, each of which stays until a certain entry of the log is applied.
 *
 * The leader must know what its unapplied entries are about (flight.h). So it puts a "mark" on each thing that an entry
 * affects. If the entries 7 and 9 both name the lock "db", they share one mark, which stays until entry 9 is applied.
 *
 * The set owns its marks. Nothing here can fail, because a lack of memory ends the process. */
#pragma once

#include <bsd/sys/tree.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/spares.h"

/* Each bucket of the hash table is a tree, so lookups stay fast even if many names have the same hash. */
#define FLIGHT_BUCKETS 1024

/* The caller gives these fields their meaning, and leaves the unused ones zero. */
struct flight_key {
        unsigned subject; /* the kind of thing, such as a lock or a session */
        uint64_t number;
        const void *data;
        size_t size;
};

/* To store more with a mark, make this the first field of a larger struct. */
struct flight_mark {
        RB_ENTRY(flight_mark) in_bucket;
        TAILQ_ENTRY(flight_mark) in_order;
        struct flight_key key; /* key.data points to the mark's own copy */
        uint32_t hash;
        uint64_t index; /* of the last entry with this key */
};

RB_HEAD(flight_bucket, flight_mark);

struct flight_marks {
        struct flight_bucket buckets[FLIGHT_BUCKETS];
        TAILQ_HEAD(, flight_mark) order; /* all marks, with the lowest index first */
        struct spares spares;            /* dropped marks, whose memory is used again */
};

/* *marks must be zeroed. */
void flight_marks_init(struct flight_marks *marks);
/* Frees the memory of the dropped marks. An empty set then owns no memory, and can still be used. */
void flight_marks_free_spares(struct flight_marks *marks);

/* Returns the mark with this key, or NULL. */
void *flight_marks_find(const struct flight_marks *marks, const struct flight_key *key);
/* Returns the mark with this key, and makes it stay until "index", which must not be below that of any other mark. A
 * missing mark is created as a struct of struct_size bytes, in which the caller's fields are zero. */
void *flight_marks_add(struct flight_marks *marks, const struct flight_key *key, uint64_t index, size_t struct_size);

/* Returns the oldest mark if its index is at most "applied", and otherwise NULL. */
struct flight_mark *flight_marks_first_applied(const struct flight_marks *marks, uint64_t applied);
/* Removes the mark, which must not be used afterwards. */
void flight_marks_drop(struct flight_marks *marks, struct flight_mark *mark);

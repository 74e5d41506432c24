/* needs.h - keeps the records that say what a service or a job uses (format/needs.h), under the name of its lock.
 *
 * The table only stores them. It refuses no lock because of them: each host compares itself with the list, which
 * needs_list.h derives from these records. */
#pragma once

#include "format/needs.h"
#include "lock/table.h"

/* The body of an entry that sets or deletes a record. */
struct lock_needs_change {
        struct lock_name lock;
        struct principal by; /* for the history */
        struct needs_record record;
};

void lock_needs_change_put(struct bytes *bytes, const struct lock_needs_change *change);
/* Returns false if the body is malformed. */
bool lock_needs_change_get(const void *body, size_t size, struct lock_needs_change *ret_change);

/* Returns false if the change would add a record to a table that has LIMIT_NEEDS of them. */
bool lock_table_has_capacity_for_needs(const struct lock_table *table, const struct lock_needs_change *change);
/* Applies a committed entry. Without capacity, it does nothing. */
void lock_table_apply_needs(struct lock_table *table, const struct lock_moment *moment,
                            const struct lock_needs_change *change);

/* A stored record. Its texts belong to the table, and are valid until the next entry is applied. */
struct lock_needs_view {
        enum needs_kind kind;
        const char *host, *names;
        uint64_t edition;
        uint64_t names_index; /* of the entry that has last changed the names */
        uint64_t age_ms;      /* of the cluster at the last change */
};

/* Finds the record of this host, or with host "" the record of the work. Returns false if there is none. */
bool lock_table_find_needs(const struct lock_table *table, const struct lock_name *lock, const char *host,
                           struct lock_needs_view *ret_view);
/* Finds the record of the first host whose name comes after this one. Begin with "". */
bool lock_table_next_host_needs(const struct lock_table *table, const struct lock_name *lock, const char *after_host,
                                struct lock_needs_view *ret_view);

/* --- for the other files of lock/ --- */

struct needs_row;

/* The rows have the kind LOCK_IMAGE_PROMISE. Their key is this prefix, and the index of the entry that has created
 * them. */
#define LOCK_NEEDS_KEY "needs "

void lock_needs_make_image(const struct needs_row *row, struct lock_image *image);
/* Adds the row that the reader has. Returns nullptr if it is malformed, or if the table has it already. */
struct needs_row *lock_needs_load(struct lock_table *table, struct bytes_reader *reader);
/* Call it before the table is freed. */
void lock_table_forget_needs(struct lock_table *table);

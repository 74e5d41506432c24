/* chores.h - limits the entries that the leader makes by itself, so that grants go on meanwhile (SAFETY.md F10).
 *
 * A grant waits until all entries before it are committed and applied. laps.h limits the entries of clients. But the
 * leader also has "chores", such as an eviction, and one of them may need a million entries.
 *
 * So a chore works in batches. When its batch is full, it waits until all of that batch is applied. Requests that were
 * put off because of these entries are then decided before the next batch begins. Each chore has a batch of its own, so
 * that a long eviction delays no expiry.
 *
 * This file only counts. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum chore {
        CHORE_EVICT,  /* all evictions together */
        CHORE_EXPIRE, /* ends the sessions whose time is over */
        CHORE_FREE,   /* frees the rest of the ended sessions that held more than one entry may free */
        CHORE_GRANT,  /* grants locks to waiters, as after a lock-delay */
        CHORE_COUNT,
};

/* It begins as all zero in each leadership, and owns no memory. Only chores.c uses the fields. */
struct chores {
        struct chore_batch {
                uint64_t entries;
                uint64_t locks;      /* how many these entries free or grant */
                uint64_t last_index; /* of its newest entry */
        } batches[CHORE_COUNT];
};

/* Forgets the batches that are applied. Call it at the start of each iteration. */
void chores_begin_iteration(struct chores *chores, uint64_t applied);
/* True if this chore may append another entry. */
bool chores_may_append(const struct chores *chores, enum chore chore);
/* Counts an appended entry about so many locks. For the end of a session, pass all that the session still has. */
void chores_note_entry(struct chores *chores, enum chore chore, uint64_t index, uint64_t locks);
/* True if a full batch has been applied since the iteration began. The next iteration must then follow at once. */
bool chores_can_resume(const struct chores *chores, uint64_t applied);

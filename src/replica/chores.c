#include "replica/chores.h"

#include "base/cleanup.h"
#include "base/limits.h"
#include "lock/change.h"

/* A chore has the share of one user. */
#define BATCH_ENTRIES LIMIT_USER_AHEAD
/* The end of a session frees up to 32 locks with one entry, and each of them is a row that the disk must delete. */
#define BATCH_LOCKS (UINT64_C(4) * BATCH_ENTRIES)

static bool is_full(const struct chore_batch *batch)
{
        return batch->entries >= BATCH_ENTRIES || batch->locks >= BATCH_LOCKS;
}

void chores_begin_iteration(struct chores *chores, uint64_t applied)
{
        for (enum chore chore = 0; chore < CHORE_COUNT; chore++)
                if (chores->batches[chore].last_index <= applied)
                        chores->batches[chore] = (struct chore_batch){ 0 };
}

bool chores_may_append(const struct chores *chores, enum chore chore)
{
        return !is_full(&chores->batches[chore]);
}

void chores_note_entry(struct chores *chores, enum chore chore, uint64_t index, uint64_t locks)
{
        struct chore_batch *batch = &chores->batches[chore];

        batch->entries++;
        batch->locks += MIN(locks, (uint64_t)LOCK_FREED_PER_ENTRY);
        batch->last_index = index;
}

bool chores_can_resume(const struct chores *chores, uint64_t applied)
{
        for (enum chore chore = 0; chore < CHORE_COUNT; chore++)
                if (is_full(&chores->batches[chore]) && chores->batches[chore].last_index <= applied)
                        return true;
        return false;
}

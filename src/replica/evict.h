/* evict.h - an operator can "evict" a user. The leader then ends all sessions, waiters, holds and periods of that user.
 *
 * A user can have millions of records, so an eviction takes many iterations. It has four stages, which scan the
 * sessions, the waiters, the holds and the periods. Each iteration looks at a batch of records, and proposes one entry
 * for each that belongs to the user. A session that the user opens after the start of the eviction stays, and so do its
 * locks. Only a few of these entries are in flight at a time, so other users still get their locks (chores.h).
 *
 * A stage begins only when all entries that were appended before it are applied. So it also finds records that have
 * escaped an earlier stage. For example, a waiter may get its lock just before the eviction removes that waiter. The
 * stage for the holds then finds the new hold.
 *
 * The progress of an eviction is kept only in the leader's memory, so it is lost if the leader changes. If the
 * operator's request still waits for its answer then, the new leader starts the eviction again. But a long eviction is
 * answered early, with the news that it is still running. After such an answer, the operator must ask again. */
#pragma once

#include "replica/replica.h"

enum eviction_stage {
        EVICTION_SESSIONS, /* a session keeps its locks for as long as its client renews it */
        EVICTION_WAITERS,  /* a waiter stands in the queue of a lock */
        EVICTION_HOLDS,    /* a hold is one grant of a lock */
        EVICTION_PERIODS,  /* a period is the time after a grant in which the lock must not be used again */
        EVICTION_COMMIT,   /* only waits until the last entries are applied */
};

/* The last record that a stage has dealt with. It is zero at the start of each stage. */
struct eviction_cursor {
        struct lock_name name; /* of a hold or a period */
        uint64_t id;           /* of a session or a waiter, or the token of a hold */
};

/* Only evict.c uses the fields. The struct owns no memory, but must not be moved, because it points into itself. */
struct eviction {
        struct lock_change common;          /* what all its entries say: who evicts whom */
        uint8_t holder[LIMIT_HOLDER_BYTES]; /* the bytes of common.holder, which describe the operator and the reason */
        enum eviction_stage stage;
        struct eviction_cursor cursor;
        uint64_t newest_index;  /* records that a later entry has created are not evicted */
        uint64_t awaited_index; /* the eviction pauses until this entry is applied */
        uint64_t entry_count;   /* how many entries it has proposed */
};

/* Starts an eviction on the leader. */
void replica_evict(const struct replica *replica, const struct admin_request *request, struct eviction *eviction);
/* Does the work of one iteration. Returns ADMIN_DONE or ADMIN_HAD_NOTHING, or 0 if the eviction is not finished yet. */
enum admin_outcome replica_eviction_iterate(struct replica *replica, struct eviction *eviction);
/* Returns false while the eviction waits for entries to be applied. The event loop may sleep then, because the commit
 * of those entries wakes it anyway. */
bool replica_eviction_has_more(const struct replica *replica, const struct eviction *eviction);

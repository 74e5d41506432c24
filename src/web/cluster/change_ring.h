/* change_ring.h - the last changes of locks, which a client gets again if it has missed them while it reconnected. */
#pragma once

#include "web/cluster/cluster.h"
#include "web/limits.h"

/* A zeroed ring is empty. Only change_ring.c changes it. */
struct change_ring {
        uint64_t complete_after; /* it has every change after this index of the log */
        uint64_t added;          /* the next change goes to slots[added % WEB_CHANGES_KEPT] */
        struct dlock_change *slots[WEB_CHANGES_KEPT];
};

/* Tells an empty ring that it will get every change after this index. */
void change_ring_begin(struct change_ring *ring, uint64_t after);
void change_ring_clear(struct change_ring *ring);

/* Adds a copy, which replaces the oldest change if the ring is full. Returns the copy, which the ring owns. */
const struct dlock_change *change_ring_add(struct change_ring *ring, const struct dlock_change *change);

/* Calls the handler for each change after this index, the oldest first. */
void change_ring_replay(const struct change_ring *ring, uint64_t after, cluster_change_handler handler, void *context);

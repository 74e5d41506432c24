#include "web/cluster/change_ring.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"

/* The copy and its texts are one allocation. */
static struct dlock_change *copy_change(struct dlock_change change)
{
        const char **texts[] = { &change.lock, &change.owner, &change.host, &change.unit, &change.note };
        size_t size = sizeof(change), used = sizeof(change);

        for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
                size += strlen(*texts[i]) + 1;
        char *block = alloc_zeroed(1, size);
        for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
                *texts[i] = strcpy(block + used, *texts[i]);
                used += strlen(*texts[i]) + 1;
        }
        return memcpy(block, &change, sizeof(change));
}

void change_ring_begin(struct change_ring *ring, uint64_t after)
{
        ring->complete_after = after;
}

void change_ring_clear(struct change_ring *ring)
{
        for (size_t i = 0; i < WEB_CHANGES_KEPT; i++)
                free(TAKE_POINTER(ring->slots[i]));
        ring->added = 0;
}

const struct dlock_change *change_ring_add(struct change_ring *ring, const struct dlock_change *change)
{
        struct dlock_change **slot = &ring->slots[ring->added % WEB_CHANGES_KEPT];
        struct dlock_change *oldest = *slot;

        if (oldest) {
                ring->complete_after = oldest->index;
                free(oldest);
        }

        *slot = copy_change(*change);
        ring->added++;
        return *slot;
}

void change_ring_replay(const struct change_ring *ring, uint64_t after, cluster_change_handler handler, void *context)
{
        const uint64_t count = MIN(ring->added, (uint64_t)WEB_CHANGES_KEPT);

        for (uint64_t i = ring->added - count; i < ring->added; i++) {
                const struct dlock_change *change = ring->slots[i % WEB_CHANGES_KEPT];

                if (change->index > after)
                        handler(change, context);
        }
}

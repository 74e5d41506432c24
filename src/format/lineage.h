/* lineage.h - the id of a restored or recovered cluster shows which cluster it replaces.
 *
 * It keeps five bytes of the old id, and its last byte counts the rescues. All other bytes are random.
 * So "dlockctl join" can tell the old node of a host from a node of an unrelated cluster. */
#pragma once

#include <string.h>

#include "base/id128.h"

#define LINEAGE_AT 10
#define LINEAGE_BYTES 5
#define LINEAGE_COUNT_AT (LINEAGE_AT + LINEAGE_BYTES)

static inline struct id128 lineage_continue(struct id128 old, struct id128 random)
{
        memcpy(random.bytes + LINEAGE_AT, old.bytes + LINEAGE_AT, LINEAGE_BYTES);
        random.bytes[LINEAGE_COUNT_AT] = (uint8_t)(old.bytes[LINEAGE_COUNT_AT] + 1);
        return random;
}

/* Two clusters that were made from the same one replace each other, because only one of them may go on. */
static inline bool lineage_replaces(struct id128 cluster, struct id128 old)
{
        uint8_t rescues = (uint8_t)(cluster.bytes[LINEAGE_COUNT_AT] - old.bytes[LINEAGE_COUNT_AT]);

        return !id128_equal(cluster, old) && rescues <= INT8_MAX &&
               memcmp(cluster.bytes + LINEAGE_AT, old.bytes + LINEAGE_AT, LINEAGE_BYTES) == 0;
}

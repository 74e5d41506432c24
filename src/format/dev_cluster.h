/* dev_cluster.h - the id of a cluster of "dlockd --dev".
 *
 * It is a UUID of version 8. All other clusters have one of version 4. */
#pragma once

#include "base/id128.h"

static inline void dev_cluster_mark(struct id128 *cluster)
{
        cluster->bytes[6] = (uint8_t)((cluster->bytes[6] & 0x0f) | 0x80);
}

static inline bool dev_cluster_is_marked(struct id128 cluster)
{
        return cluster.bytes[6] >> 4 == 8;
}

/* sighting.h - lists the problem of a second cluster for as long as this node sees a rival (SAFETY.md B6). */
#pragma once

#include "base/id128.h"
#include "base/limits.h"

struct daemon;

/* Only sighting.c changes these fields. The last two are valid while the problem is listed. */
struct sighting {
        bool is_listed;
        char address[LIMIT_ADDRESS_BYTES + 1]; /* of the rival node that the problem names */
        uint64_t seen_at;                      /* when that node was last seen */
};

/* Returns true if the given cluster has replaced this node's cluster, or the other way round. */
bool sighting_is_rival(const struct daemon *daemon, struct id128 cluster);
/* Lists the problem. "where" is the address at which a node of the rival cluster was just seen. */
void sighting_report(struct daemon *daemon, struct id128 cluster, const char *where);
/* Ends the problem when no rival has been seen for a while. */
void sighting_tick(struct sighting *sighting, uint64_t now);

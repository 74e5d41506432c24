/* sighting.c - begins and ends the problem of a second cluster. */
#include "dlockd/rival/sighting.h"

#include <stdio.h>
#include <string.h>

#include "base/diag.h"
#include "base/message.h"
#include "dlockd/daemon.h"
#include "format/lineage.h"
#include "trouble/report.h"

#define TROUBLE_KEY "second-cluster"
/* The problem ends if no rival was seen for this long. A running rival is seen every few seconds. */
#define GONE_MS 8000

bool sighting_is_rival(const struct daemon *daemon, struct id128 cluster)
{
        struct id128 own = daemon->identity.cluster;

        return !id128_is_null(cluster) && (lineage_replaces(own, cluster) || lineage_replaces(cluster, own));
}

void sighting_report(struct daemon *daemon, struct id128 cluster, const char *where)
{
        const char *what = lineage_replaces(cluster, daemon->identity.cluster)
                                   ? "a cluster that was restored or recovered from the same data"
                                   : "a node of the cluster that this one replaces";
        struct sighting *sighting = &daemon->rival.sighting;
        const bool names_other_node = sighting->is_listed && strcmp(where, sighting->address) != 0;

        /* The rival may have several nodes, and the text of the problem should not keep switching between them. */
        if (names_other_node && daemon->now < sighting->seen_at + GONE_MS / 2)
                return;

        if (!sighting->is_listed)
                diag_explained(DIAG_WARNING, MESSAGE_SECOND_CLUSTER, "%s runs at %s", what, where);
        sighting->is_listed = true;
        sighting->seen_at = daemon->now;
        (void)snprintf(sighting->address, sizeof(sighting->address), "%s", where);
        trouble_report((struct trouble_report){ .key = TROUBLE_KEY, .command = "man dlock-operations" },
                       "%s has seen a second cluster: %s runs at %s, so a lock can have two holders. "
                       "Let the hosts of one cluster join the other",
                       daemon->config.name, what, where);
}

void sighting_tick(struct sighting *sighting, uint64_t now)
{
        if (sighting->is_listed && now >= sighting->seen_at + GONE_MS) {
                sighting->is_listed = false;
                trouble_end(TROUBLE_KEY);
        }
}

/* join_local.h - connects "dlockctl join" to the cluster that runs on this host now, whichever that is.
 *
 * The "local node" is the one that serves the clients of this host. It may be healthy, damaged, missing, or part of a
 * test cluster that was started a second ago. */
#pragma once

#include "dlockctl/tool.h"

/* Nobody frees the strings (base/phrase.h). */
struct local_cluster {
        struct dlock *dlock;     /* the handle for the local node, or NULL */
        const char *id;          /* of its cluster, or "" if it does not answer */
        const char *node_name;   /* "" if it does not answer */
        struct members *members; /* NULL if it does not answer, or knows no leader */
};

/* Waits until the local node has started, and asks it about its cluster. It never exits. The caller frees the result
 * with local_cluster_close(). */
struct local_cluster local_cluster_open(const struct tool *tool);
void local_cluster_close(struct local_cluster *cluster);

/* ended.h - a node whose cluster was replaced by a recovery ends, and stays ended (B5).
 *
 * When this node starts again, the recovered host may be down, and could not tell it a second time. The old cluster
 * must not come back to life then. So the node writes the file "replaced" into its state directory, which names the
 * recovered node. While that file exists, a starting node does nothing but call the recovered node. If that node
 * answers for the old cluster again, somebody has undone the recovery, and the start continues. */
#pragma once

#include "base/digest.h"
#include "base/id128.h"
#include "base/limits.h"

struct daemon;

/* The content of the file. It describes the member on which "dlockctl recover" was run. */
struct successor {
        struct id128 old_cluster;
        struct digest key;
        char address[LIMIT_ADDRESS_BYTES + 1];
        char host[LIMIT_HOST_BYTES + 1]; /* only for messages */
};

/* Writes the file, and ends this node with a message that says how to join the new cluster. */
void ended_end_node(struct daemon *daemon, const struct successor *successor);
/* Call it before the database is opened. Returns 0 if the node may start, and -EINTR if it was told to stop while it
 * waited. With another -errno, the node may not start, and the reason has been logged. */
int ended_wait_for_undo(struct daemon *daemon);

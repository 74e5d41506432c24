/* ended.h - stops a node and keeps it from starting again, because "dlockctl recover" on another member has replaced
 * its cluster (SAFETY.md B9). That other member is the "recovered node".
 *
 * Suppose that this node is started again while the recovered node is down. Nobody could then tell this node that its
 * cluster has been replaced, and the old cluster could come back to life. To prevent that, this node writes the file
 * "replaced" into its state directory. The file has the recovered node's address and the hash of its public key.
 *
 * While that file exists, a starting node only connects to the recovered node, again and again (call.h). If the
 * recovered node answers as a member of the old cluster, somebody has undone the recovery, and the start continues. */
#pragma once

#include "base/digest.h"
#include "base/id128.h"
#include "base/limits.h"

struct daemon;

/* The content of the file "replaced". old_cluster is this node's cluster. The other fields describe the recovered
 * node. tests/formats/files.txt pins the bytes. */
struct successor {
        struct id128 old_cluster;
        struct digest key; /* the hash of its public key */
        char address[LIMIT_ADDRESS_BYTES + 1];
        char host[LIMIT_HOST_BYTES + 1]; /* only for messages */
};

/* Writes the file, and ends this node with a message that says how to join the new cluster. */
void ended_end_node(struct daemon *daemon, const struct successor *successor);
/* If the file "replaced" exists, waits until the recovery is undone or somebody removes the file. Call it before the
 * database is opened.
 *
 * Returns 0 if the node may start, and -EINTR if it was told to stop while it waited. With another -errno, the node may
 * not start, and the reason has been logged. */
int ended_wait_for_undo(struct daemon *daemon);

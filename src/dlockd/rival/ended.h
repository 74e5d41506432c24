/* ended.h - a node whose cluster was replaced by a recovery ends, and stays ended (B5).
 *
 * The recovered host may be down when this node starts again, and the old cluster must not revive then. So the node
 * leaves a file in its state directory, which names the recovered node. While that file exists, a start only calls
 * that node. If it answers for the old cluster again, somebody has undone the recovery, and the start goes on. */
#pragma once

#include "base/digest.h"
#include "base/id128.h"
#include "base/limits.h"

struct daemon;

/* The member that has run "dlockctl recover", as the file has it. */
struct successor {
        struct id128 old_cluster;
        struct digest key;
        char address[LIMIT_ADDRESS_BYTES + 1];
        char host[LIMIT_HOST_BYTES + 1]; /* for people */
};

/* Writes the file, and ends the node with a message that names the cure. */
void ended_end_node(struct daemon *daemon, const struct successor *successor);
/* Call it before the database is opened. Returns 0 if the node may start. -EINTR: it was told to stop meanwhile.
 * Another -errno: it may not start, and has said why. */
int ended_wait_for_undo(struct daemon *daemon);

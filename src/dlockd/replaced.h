/* replaced.h - disables the other nodes of the old cluster on this host, after a rescue. A rescue is "dlockctl restore"
 * or "dlockctl recover", and creates a new cluster that replaces the old one.
 *
 * If those nodes stayed enabled, the next boot would start them, and the old cluster could run beside the new one.
 * Disabling units and renaming state directories needs root, but a rescue gives up root before it reads a database. So
 * the rescue first forks a child that stays root. Later it tells that child which nodes to disable, by their numbers: N
 * for follower N, or 0 for dlock-leader. */
#pragma once

#include <sys/types.h>

#include "base/id128.h"
#include "config/config.h"

struct replaced {
        const char *config_directory;
        const struct config *own; /* the settings of the node that is rescued */
        pid_t child;              /* 0: there is no child */
        int fd;                   /* a socket to the child */
};

/* Starts the child. Call it before any thread is started. Returns 0 or -errno. */
int replaced_start_child(struct replaced *replaced);
/* Prints a line for each of this host's other nodes that belongs to the given cluster. It changes nothing. */
void replaced_print_plan(const struct replaced *replaced, struct id128 cluster);
/* Disables this host's nodes of the given cluster, which is the old one, and renames their directories. It also
 * disables a dlock-leader that is in no cluster, because that node would create one. It prints a line for each node
 * that it disables. If it fails to disable a node, it says what to do by hand. Nodes of other clusters only get a
 * warning. At the end, it stops the child. */
void replaced_disable_nodes(struct replaced *replaced, struct id128 cluster);
/* Tells the child to exit, and waits for it. It does nothing if there is no child. */
void replaced_stop_child(struct replaced *replaced);

/* replaced.h - ends the nodes of this host that a rescue has replaced, so that no boot starts their cluster again.
 *
 * A rescue gives up root before it reads a database. So a child keeps root, for systemctl and for renaming. */
#pragma once

#include <sys/types.h>

#include "base/id128.h"
#include "config/config.h"

struct replaced {
        const char *config_directory;
        const struct config *own; /* of the node that is rescued */
        pid_t child;              /* 0: none */
        int fd;                   /* to the child */
};

/* Starts the child. Call it before any thread. 0 or -errno. */
int replaced_begin(struct replaced *replaced);
/* Prints a line for each node that replaced_end would end. */
void replaced_tell(const struct replaced *replaced, struct id128 cluster);
/* Disables the nodes of that cluster and renames their directories. Also disables a dlock-leader that is in no cluster,
 * because it would create one. Prints a line for each, which says what is left to do if it fails.
 * Only warns of nodes of other clusters. */
void replaced_end(struct replaced *replaced, struct id128 cluster);
/* Waits for the child. */
void replaced_done(struct replaced *replaced);

/* leftovers.h - judges the processes that a command has left behind.
 *
 * An agent of GnuPG or ssh only waits for the next command, so its end loses nothing. Any other process may be at work.
 */
#pragma once

#include "dlockctl/lease/tree.h"

/* A phrase with the programs that are no agents: "backup.sh, gzip". It has as many as fit into size_max. "": none. */
const char *leftovers_name_workers(struct tree *tree, size_t size_max);

/* nodes.h - the dlock nodes of this host, and whether the cluster can do without them.
 *
 * Each function writes one line for people if the answer is no. */
#pragma once

#include <stdbool.h>

#include "health.h"

/* The nodes of this host have the newest state, whichever servers client.ini names. lock: any name, which is read.
 * Waits for a while. */
bool reboot_has_caught_up(const char *lock, char problem[HEALTH_TEXT_BYTES]);
/* The cluster keeps its majority if this host and this number of other hosts go down. */
bool reboot_is_spared(unsigned others, char problem[HEALTH_TEXT_BYTES]);

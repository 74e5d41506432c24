/* host.h - the keys of the nodes of this host, by their settings. */
#pragma once

#include "base/host.h"

/* Finds the next node of this host with a key, from *number on: 0 is the leader, and the others are followers. False:
 * there is none. */
bool host_next_key(const char *config_directory, unsigned *number, char ret_key[DIGEST_TEXT_BYTES]);

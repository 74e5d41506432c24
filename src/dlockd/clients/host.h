/* host.h - identifies this host, and finds the node of another host. The principals of users contain their host. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

struct daemon;

/* Returns a number that is derived from the machine id: the last part of "uid:1000@web1.1a2b3c4d". Returns 0 if the
 * host has no machine id. */
uint32_t host_machine(void);
/* Writes the host's name into the buffer "name", and returns that buffer. The result is "" if the name cannot be read
 * or is not valid. Each call asks the kernel, because the host may be renamed while the node runs. */
const char *host_read_name(char name[LIMIT_HOST_BYTES + 1]);
/* Finds the node that can look up the users of a host. "host" is the host name as it is shown for the holder of a lock.
 * Returns the node's id, which may be this node's own. Returns 0 if there is no such node, or if this node cannot ask
 * it. */
uint64_t host_find_node(const struct daemon *daemon, const char *host);

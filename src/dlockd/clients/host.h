/* host.h - which machine this is, for the names of its users. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

struct daemon;

/* The digits in "uid:1000@web1.1a2b3c4d". 0: the host has no machine id. */
uint32_t host_machine(void);
/* Asks the kernel, because the host may be renamed while the node runs. "": it has no valid name. */
const char *host_read_name(char name[LIMIT_HOST_BYTES + 1]);
/* The node that knows the users of a host, which has the name that holders show. 0: none that this node can ask. */
uint64_t host_find_node(const struct daemon *daemon, const char *host);

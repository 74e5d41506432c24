/* host.h - which host this is.
 *
 * A host is known by the keys of its nodes. They stay when the host gets another name or address, and while a node is
 * stopped. A copy of a host has other keys, because a cluster accepts each key once. */
#pragma once

#include <stdbool.h>

#include "base/digest.h"

/* The nodes of a host have numbers: 0 is the leader, and this is the highest follower. */
#define CONFIG_INSTANCE_MAX 250
/* In the directory of a node: the SHA-256 of its public key, in hexadecimal digits. The key itself may be elsewhere, or
 * encrypted. */
#define HOST_KEY_FILE "node.id"

/* False: there is none in this directory. */
bool host_read_key(const char *directory, char ret_key[DIGEST_TEXT_BYTES]);

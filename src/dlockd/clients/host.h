/* host.h - identifies this host, and finds the node of another host.
 *
 * A principal such as "uid:1000@web1.1a2b3c4d" names a user and its host. The host has two parts: its name, and a
 * number from its machine id. */
#pragma once

#include <stdint.h>

#include "base/limits.h"
#include "format/principal.h"

struct daemon;

/* Returns the number that is derived from this host's machine id, or 0 if the host has no machine id. */
uint32_t host_machine(void);
/* Writes that number as the "tag" for principals, such as "1a2b3c4d". It stays the same when the host is renamed. Hosts
 * with the same machine id have the same tag. */
void host_find_tag(char tag[PRINCIPAL_TAG_BYTES]);
/* Writes the host's name into the buffer "name", and returns that buffer. The result is "" if the name cannot be read
 * or is not valid. Each call asks the kernel, because the host may be renamed while the node runs. */
const char *host_read_name(char name[LIMIT_HOST_BYTES + 1]);

/* Zero it before its first use. */
struct host_name_cache {
        char name[LIMIT_HOST_BYTES + 1];
        uint64_t valid_until_ms;
};

/* Both return cache->name. The first asks the kernel only if the cache is too old, and the second always does. */
const char *host_name_get(struct host_name_cache *cache, uint64_t now_ms);
const char *host_name_refresh(struct host_name_cache *cache, uint64_t now_ms);

/* Only a node on a user's own host can look up the name of that user. This function finds such a node. The parameter
 * "host" is the host name that is shown for the holder of a lock.
 *
 * Returns the node's id, which may be this node's own. Returns 0 if the host has no node, or if this node cannot ask
 * that node, for example because they have no link. */
uint64_t host_find_node(const struct daemon *daemon, const char *host);

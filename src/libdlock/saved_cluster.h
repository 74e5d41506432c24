/* saved_cluster.h - the files in which a user remembers which cluster has answered at which address.
 *
 * Each file has the id of one cluster, and is found by a "key" (state.h). It is written once, and never changed.
 *
 *     HOST:PORT           the key of an address on another host
 *     local GENERATION    the key of the usual sockets of this host
 *
 * The "generation" is an id in /etc/dlock/generation. Root changes it when the whole host moves to another cluster.
 * It is part of the key of each address on this host, so after a move no user finds the old files any more.
 *
 * Up to version 1.2.0, each user had a single file, with a cluster id but no address. This "legacy cluster" is expected
 * at any address, until it has answered at one and is saved there. The old file must be ignored from then on, so a
 * marker file, whose key is the cluster's id, "retires" it. */
#pragma once

#include "libdlock/servers.h"
#include "libdlock/state.h"

/* Returns the null id if the host has no generation, or if none of the addresses is on this host. */
struct id128 saved_cluster_read_generation(const struct servers *servers);

/* Reads the cluster that is saved for these servers. Returns 0, -ENOENT if there is none, -EXDEV if their addresses
 * have different clusters, or the error of a file. After an error, "problem" has a line for people. */
int saved_cluster_read(const struct servers *servers, struct id128 generation, struct id128 *ret_id,
                       char problem[STATE_ERROR_BYTES]);

/* Saves the cluster "id" for this address, unless one is saved there already. *ret_saved gets the one that is in the
 * file now. Returns 0 or -errno. */
int saved_cluster_add(const struct address *address, struct id128 generation, struct id128 id, struct id128 *ret_saved);

/* Returns true if this is the legacy cluster, and it is not retired. */
bool saved_cluster_is_legacy(struct id128 id);

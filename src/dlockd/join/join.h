/* join.h - how a node gets into a cluster. joining.c asks the cluster, in both cases:
 *
 * With a code, before the node runs: "dlockctl join" starts "dlockd --join" (join.c), and the unit afterwards.
 * member_query.c and neighbour.c look at the nodes that the host has. state_dir.c checks the new directory before
 * with_code.c uses the code, and joined.c keeps the reply. The work is done in the directory "joining", so it can be
 * cut off and run again.
 *
 * Without a code, while the node runs: discovery.c asks the addresses of the settings, or makes a new cluster.
 * saved_peers.c keeps a leader that has lost its disk from making a second one.
 *
 * key.c has the key by which other nodes know this one. copy_check.c notices a database that is a copy.
 * rejoin.c keeps the command that replaces a damaged node. */
#pragma once

#include <sys/types.h>

#include "format/invite_code.h"

struct join {
        const char *address;         /* of a member */
        const char *state_directory; /* of all nodes of this host */
        const char *config_directory;
};

/* These return the exit status, and say why on stderr. */
/* Reads the code from standard input. ret_secret: the SHA-256 of its secret. */
int join_read_code(struct invite_code *ret_code, struct digest *ret_secret);
/* Lets root take the place of this user. Other users stay who they are. */
int join_become_user(uid_t user, gid_t group);
/* Reads the code, and prints the node's identity. */
int join_run(const struct join *join);
/* Writes this address and the member's into the settings of a node. number: 0 for the leader. */
int join_set_peers(const struct join *join, unsigned number, const char *peers);

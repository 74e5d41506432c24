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
 * key.c has the key by which other nodes know this one. copy_check.c notices a database that is a copy. */
#pragma once

struct join {
        const char *address;         /* of a member */
        const char *state_directory; /* of all nodes of this host */
        const char *config_directory;
};

/* Reads the code from standard input. Prints the node's identity, or one line on stderr. Returns the exit status. */
int join_run(const struct join *join);
/* Writes this address and the member's into the settings of a node. number: 0 for the leader. The exit status. */
int join_set_peers(const struct join *join, unsigned number, const char *peers);

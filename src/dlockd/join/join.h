/* join.h - lets this host join a cluster with a code: for "dlockctl join", which starts the unit afterwards.
 *
 * Checks the settings and the directory of the new node before the code is used. Works in the directory "joining"
 * beside those of the nodes, and moves the files to their place at the end. So it can be cut off and run again. */
#pragma once

struct join {
        const char *address;                 /* of a member */
        const char *state_directory;         /* of all nodes of this host */
        const char *config_directory;
};

/* Reads the code from standard input, and prints who the node is on standard output, or in one line on stderr why it could not join. The exit status. */
int join_run(const struct join *join);
/* Writes this address and the member's into the settings of a node. number: 0 for the leader. The exit status. */
int join_set_peers(const struct join *join, unsigned number, const char *peers);

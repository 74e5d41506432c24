/* join.h - how a node gets into a cluster. There are two ways, with an invite code and without one. Both use joining.c
 * to ask the cluster.
 *
 * With a code, the node joins before it runs. "dlockctl join" runs "dlockd --join" (join.c), and starts the node's
 * systemd unit only afterwards. In the join, member_query.c and neighbour.c first examine the nodes that the host
 * already has. Then with_code.c sends the code to the cluster, state_dir.c checks the new node's directory, and
 * joined.c saves the reply. All files are prepared in a directory named "joining", so an interrupted join can be run
 * again.
 *
 * Without a code, the node joins while it runs. applicant.c asks the nodes that the setting "join" lists, or creates a
 * new cluster if discovery.c decides so. If dlock-leader has lost its disk, saved_peers.c prevents it from creating a
 * second cluster.
 *
 * key.c loads the key by which other nodes know this one. copy_check.c notices a database that is a copy. rejoin.c
 * prepares the command that replaces this node if its database gets damaged. */
#pragma once

#include <sys/types.h>

#include "format/invite_code.h"

struct join {
        const char *address;         /* the address of the member to ask */
        const char *state_directory; /* the parent of the state directories of this host's nodes */
        const char *config_directory;
};

/* The functions below return an exit status. After a failure, they have printed the reason on stderr. */
/* Reads the code from standard input. ret_secret gets the SHA-256 of the code's secret. */
int join_read_code(struct invite_code *ret_code, struct digest *ret_secret);
/* Changes to this user and group. It does nothing if the process does not run as root, or if "user" is root. */
int join_become_user(uid_t user, gid_t group);
/* The same for the owner of a state directory, which has this status. */
struct stat;
int join_become_owner(const char *directory, const struct stat *status);
/* Joins with the code from standard input, and prints the new node's identity. If a member already listens on the
 * address that the new node needs, it makes no node, and prints that member's identity. */
int join_run(const struct join *join);
/* Succeeds unless the cluster refuses the code from standard input, or does not answer. It prints "cluster=ID". The
 * code stays unused, and the nodes of this host may run meanwhile. */
int join_ask_for_offer(const struct join *join);
/* Sets two lines in the ini file of a node, by the rules of config/edit.h. The line "peers = ..." gets the parameter
 * "peers", which is the address on which the node listens for other nodes. The line "join = ..." gets join->address.
 * The parameter "number" selects the node: N for follower N, or 0 for dlock-leader. */
int join_set_peers(const struct join *join, unsigned number, const char *peers);

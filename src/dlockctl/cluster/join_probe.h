/* join_probe.h - what "dlockctl join" can find out about a node on this host itself, beyond what the inviting cluster
 * says of it. These functions change nothing. */
#pragma once

#include "join_dlockd.h"

/* How a node is doing in its own cluster, which need not be the inviting one. */
enum activity {
        ACTIVITY_STOPPED,
        ACTIVITY_IDLE,        /* it runs, but is in no cluster: its database is new, or it was removed */
        ACTIVITY_NO_MAJORITY, /* it runs in a cluster that has no majority */
        ACTIVITY_WORKS,       /* it runs in a cluster that has a majority, or it does not answer on its socket */
};

/* Asks the node. This may block for some seconds. */
enum activity join_probe_activity(const struct tool *tool, const struct local_node *node);

/* Returns true if the inviting cluster takes the node for a member, although it is only a copy of one.
 * is_known_clone: another node of this host has turned out to be a copy. */
bool join_probe_is_hidden_copy(const struct local_node *node, bool is_known_clone);

/* Returns true if the node has the id of the inviting cluster, but may have a log that went another way. Then one of
 * the two comes from a clone. */
bool join_probe_has_own_log(const struct tool *tool, const struct local_node *node, enum activity activity);

/* Returns the KEY=VALUE lines that dlockd prints about the database of a node, or "" after a message. This takes some
 * seconds if the node has fellow members. */
const char *join_probe_read_facts(unsigned number);

/* Returns true if the unit of the node gets its key from systemd, as a credential. */
bool join_probe_has_key_credential(const struct local_node *node);

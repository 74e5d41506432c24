/* join_clone.h - tells a member of a cluster from its clone, for "dlockctl join ADDRESS CODE".
 *
 * A "clone" is a host with a copy of a member's disk. Its node has the cluster id, the key and the list of members of
 * the original, so none of these proves that it is a member (SAFETY.md K8). Which proof a host can give instead depends
 * on the "named host", which is the one at ADDRESS:
 * - Usually the named host is another member: see join_is_proven_peer().
 * - It may also be this very host, because tools such as Ansible run the same join on all hosts: see
 *   join_is_named_host().
 *
 * "dlock" is a connection to a node of this host, the "local node", and "members" is that node's list. These functions
 * change nothing, and never exit. They may block while they resolve host names. */
#pragma once

#include "join.h"

/* A code contains the first bytes of the fingerprint of its maker's key. Returns NULL if no member has that key. */
const struct member *join_find_maker(const struct members *members, const struct invite_code *code);

/* Returns true if the local node has a link to a member on another host. No other host accepts the links of a clone. */
bool join_links_other_host(const struct members *members);

/* Returns true if the local node, whose own entry is "local", is a fellow member of the named host, and no clone. */
bool join_is_proven_peer(const struct join_request *request, const struct members *members, const struct member *local);

/* Returns true if this host is the named host, and not just a clone of it. */
bool join_is_named_host(const struct join_request *request, struct dlock *dlock);

/* Returns true if the local node is linked to another host of the code's cluster, or if this host is the named host.
 * This is the test for the end of a join, when the node has had time to make its links. */
bool join_is_proven_original(const struct join_request *request, struct dlock *dlock);

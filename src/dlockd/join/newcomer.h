/* newcomer.h - how a member answers a "newcomer", which is a process that connects without being a member.
 *
 * A newcomer either asks whether the cluster still works, and is answered at once, or it asks to join:
 *
 *   1. The hub, which owns the connections between nodes, passes the request to daemon_on_newcomer.
 *   2. That function does the hashing and checks the signature, and passes the facts to the replica.
 *   3. The replica, which keeps the list of members, decides. Its answer comes to daemon_answer_join.
 *
 * A "voucher" is one node's signature of the hash of another node's public key. */
#pragma once

#include "replica/replica.h"

struct daemon;

/* "context" is the daemon, "cookie" identifies the connection for the reply, and "host" is the sender's IP address.
 * "proof" has what the connection itself has shown: the key from the TLS handshake, and whether the sender runs on this
 * host as root or as the node's user. */
void daemon_on_newcomer(void *context, uint64_t cookie, const char *host, const struct link_proof *proof,
                        const void *data, size_t size);
void daemon_answer_join(struct daemon *daemon, const struct replica_answer *answer);

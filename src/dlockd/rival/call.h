/* call.h - asks the node at an address which cluster it is in, and which key it has.
 *
 * In this directory, the noun "call" means a short network connection, as in "phone call". It goes to the port on which
 * a node listens for other nodes. The "caller" is the node that dials.
 *
 * The connection always uses TLS, even within one host. The other end proves its key in a fresh handshake, so nobody
 * can replay an old answer.
 *
 * The caller's first message is the hello. To get an answer, the caller names no cluster in its hello, because a node
 * of any cluster answers such a hello. struct caller describes the one case in which the hello names a cluster. */
#pragma once

#include "net/tls.h"
#include "peer/hub.h"

enum call_state {
        CALL_IDLE,
        CALL_ASKING,  /* it waits for the other node's cluster and key */
        CALL_TELLING, /* it has named the caller's cluster, and expects no answer */
};

/* Zero it before its first use. */
struct call {
        struct peer_hub *hub;
        /* is_open: the connection is in progress. only_tells: the hello named the caller's cluster and node id.
         * has_result: the other end has answered, or the connection has failed. */
        bool is_open, only_tells, has_result;
        uint64_t started_at;
        struct id128 cluster; /* the cluster of the node that has answered; null: no answer */
        struct digest key;    /* the hash of that node's public key, as proved by the TLS handshake */
};

struct caller {
        struct loop *loop;
        const struct tls_key *key;
        const char *name;
        /* To ask the other node for its cluster and key, leave these two fields zero. To tell the other node that the
         * caller's cluster exists, set them to the caller's own ids. A node of another cluster then refuses the
         * connection, but it has seen the ids. */
        struct id128 cluster;
        uint64_t node;
};

/* Starts to connect to the address. A struct call can be used again after call_tick has returned true. If the
 * connection cannot even be set up, is_open stays false. */
void call_start(struct call *call, const struct caller *caller, const char *address, uint64_t now);
/* Advances the connection. Invoke this function several times a second. It returns true exactly once, when the
 * connection has a result or has timed out. */
bool call_tick(struct call *call, uint64_t now);
enum call_state call_get_state(const struct call *call);
/* Closes the connection, and frees the hub. */
void call_done(struct call *call);

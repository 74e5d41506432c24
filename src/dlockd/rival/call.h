/* call.h - asks the node at an address which cluster it is in, and which key it has.
 *
 * A call is a short connection to the port for nodes. It always uses TLS, even within one host. The other end proves
 * its key in a fresh handshake, so nobody can replay an old answer. The caller's hello names no cluster, because a node
 * of any cluster answers such a hello. */
#pragma once

#include "net/tls.h"
#include "peer/hub.h"

/* Zero it before its first use. */
struct call {
        struct peer_hub *hub;
        bool is_open, is_of_member, has_result;
        uint64_t started_at;
        struct id128 cluster; /* the cluster of the node that has answered; null: no answer */
        struct digest key;    /* the key that this node has proved */
};

struct caller {
        struct loop *loop;
        const struct tls_key *key;
        const char *name;
        /* Leave cluster and node zero to get an answer. If they are set, a node of another cluster refuses the call.
         * Such a call serves only to tell that node that the caller's cluster exists. */
        struct id128 cluster;
        uint64_t node;
};

void call_start(struct call *call, const struct caller *caller, const char *address, uint64_t now);
/* Drives the call, so it must run several times a second. Returns true once, when the call is over. */
bool call_tick(struct call *call, uint64_t now);
void call_done(struct call *call);

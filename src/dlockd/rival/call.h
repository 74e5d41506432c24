/* call.h - asks the node at an address which cluster it is in, and which key it has.
 *
 * A call is a short link with TLS, also within the host. The other end proves its key in a fresh handshake, so nobody
 * can replay its answer. The caller says hello as a stranger, whom the nodes of all clusters answer. */
#pragma once

#include "net/tls.h"
#include "peer/hub.h"

/* Starts as zeros. */
struct call {
        struct peer_hub *hub;
        bool is_open, is_of_member, has_result;
        uint64_t started_at;
        struct id128 cluster; /* of the node that has answered; null: none has */
        struct digest key;    /* that it has proved */
};

struct caller {
        struct loop *loop;
        const struct tls_key *key;
        const char *name;
        /* Both zero to get an answer. Otherwise a node of another cluster refuses the call, but learns of this one. */
        struct id128 cluster;
        uint64_t node;
};

void call_start(struct call *call, const struct caller *caller, const char *address, uint64_t now);
/* Drives the call, so it must run several times a second. Returns true once, when the call is over. */
bool call_tick(struct call *call, uint64_t now);
void call_done(struct call *call);
